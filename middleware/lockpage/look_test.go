package lockpage_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/borrowed"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

// known is a store that answers what a test wants about one lock.
type known struct {
	guard.Store

	mu      sync.Mutex
	holder  guard.State
	line    []guard.State
	err     error
	asked   int
	scanned int
}

func (k *known) Inspect(_ context.Context, name string) (holders, line []guard.State, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.asked++
	if name != k.holder.Name || k.err != nil {
		return nil, nil, k.err
	}
	return []guard.State{k.holder}, k.line, nil
}

func (k *known) List(_ context.Context, each func(guard.State) bool) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.scanned++
	if k.holder.Name != "" {
		each(k.holder)
	}
	return k.err
}

func (*known) Break(context.Context, string, fence.Token) error { return nil }

func TestLocksOfOtherProcesses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &known{Store: memstore.New(), holder: guard.State{Name: "leader", Holder: "other:1", Token: 64, Age: 5 * time.Hour, RetryIn: 20 * time.Second},
			line: []guard.State{{Holder: "b:1"}, {Holder: "c:1"}}}
		page := lockpage.New(lockpage.Store(store))
		assert.Contains(t, read(t, page, ""), "leader | other:15 h | 2 queued |  | ")
		assert.Contains(t, ask(page, "").Body.String(), `d="M0 19V28H150V19z"`, "it was held before anybody looked")
		time.Sleep(2 * time.Second) // the next look
		got := read(t, page, "name=leader")
		assert.Contains(t, got, "Held by other:1 for 5 h.")
		assert.Contains(t, got, "Waiting elsewhere: b:1 and c:1.")
		assert.NotContains(t, read(t, page, "q=follower"), "leader | ")
	})
}

func TestACachedAnswerSurvivesTheRequestThatAskedForIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &known{Store: memstore.New(), holder: guard.State{Name: "leader", Holder: "other:1", RetryIn: time.Minute}}
		page := lockpage.New(lockpage.Store(store))
		ask(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var buffer borrowed.Buffer
			defer buffer.Reuse()
			r.URL.RawQuery = buffer.Lend(r.URL.RawQuery)
			page.ServeHTTP(w, r)
		}), "name=leader")
		assert.Contains(t, read(t, page, "name=leader"), "Held by other:1")
	})
}

func TestARenewalElsewhereIsSeen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		granted := time.Now()
		store := &known{Store: memstore.New(), holder: guard.State{Name: "a", Holder: "other:1", Token: fence.Token(granted.UnixMicro())}}
		page := lockpage.New(lockpage.Store(store))
		for range 5 { // it is known to be held for a moment
			observe(page, "a", func() {})
		}
		ctx := page.Begin(t.Context(), guard.Call{Name: "a", At: granted})
		got := ""
		for time.Since(granted) < 66*time.Second {
			store.holder.Time = time.Now()
			store.holder.RetryIn = 30*time.Second - time.Since(granted)%(10*time.Second)
			got = read(t, page, "")
			time.Sleep(2 * time.Second)
		}
		assert.Contains(t, got, "Yes, renewed 4 s ago")
		page.End(ctx, guard.Outcome{Name: "a", Result: guard.ResultCanceled})
	})
}

func TestWhatTheStoreSaidBeforeOurOwnCallIsOld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &known{Store: memstore.New(), holder: guard.State{Name: "a", Holder: "other:1", RetryIn: time.Minute}}
		page := lockpage.New(lockpage.Store(store))
		assert.Contains(t, read(t, page, ""), "a | other:1")
		time.Sleep(time.Second / 2)
		observe(page, "a", func() {})
		assert.Contains(t, read(t, page, ""), "a | free")
	})
}

func TestTheStoreIsAskedOnlyWhileSomebodyLooks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &known{Store: memstore.New()}
		page := lockpage.New(lockpage.Store(store))
		time.Sleep(time.Hour)
		assert.Zero(t, store.asked)
		for range 16 { // they share the answers
			read(t, page, "")
		}
		assert.Equal(t, []int{1, 1}, []int{store.asked, store.scanned})
		time.Sleep(2 * time.Second)
		read(t, page, "")
		assert.Equal(t, []int{2, 1}, []int{store.asked, store.scanned})
	})
}

func TestTheServiceDoesNotAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &known{Store: memstore.New(), err: guard.ErrUnavailable}
		page := lockpage.New(lockpage.Store(store))
		locks := newGuard(t, page)
		go guard.Do(t.Context(), locks.Name("a"), func(context.Context) error { time.Sleep(10 * time.Second); return nil })
		synctest.Wait()
		_, isAlarm := headlineOf(page, "")
		assert.False(t, isAlarm, "once may be chance")
		time.Sleep(4 * time.Second)
		got := read(t, page, "")
		assert.Contains(t, got, "The lock store does not answer\n")
		assert.Contains(t, got, "It has been silent for at least 4 s, since 00:00:00. 1 lease still stands")
		assert.Contains(t, got, "a | 25 s | ")
		store.err = nil
		time.Sleep(2 * time.Second)
		assert.Contains(t, read(t, page, ""), "Nobody waits in this process\n")
		time.Sleep(time.Minute)
		require.NoError(t, locks.Close(t.Context()))
	})
}

// lasting is an outage that no waiting ends: the page lacks a right that locks do not need.
type lasting struct{ error }

func (lasting) Permanent() bool { return true }
func (l lasting) Unwrap() error { return l.error }

func TestARefusalIsNoOutage(t *testing.T) {
	for _, err := range []error{guard.ErrInvalid, errors.New("no rights"), lasting{guard.ErrUnavailable}} {
		synctest.Test(t, func(t *testing.T) {
			page := lockpage.New(lockpage.Store(&known{Store: memstore.New(), err: err}))
			for range 4 {
				assert.Contains(t, ask(page, "name=x").Body.String(), "Lock store answers in")
				assert.Contains(t, read(t, page, ""), "No lock yet")
				time.Sleep(2 * time.Second)
			}
		})
	}
}

func TestTwoFailuresWithHoursBetweenAreNotInARow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		page := lockpage.New(lockpage.Store(&known{Store: memstore.New(), err: guard.ErrUnavailable}))
		for range 2 {
			headline, isAlarm := headlineOf(page, "")
			assert.Equal(t, "The lock store does not answer", headline)
			assert.False(t, isAlarm)
			time.Sleep(time.Hour)
		}
	})
}

func TestHiddenNamesAreNotAskedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &known{Store: memstore.New(), holder: guard.State{Name: "smith", Holder: "other:1", RetryIn: time.Minute}}
		page := lockpage.New(lockpage.Store(store), lockpage.HideNames())
		assert.NotContains(t, read(t, page, ""), "smith")
		assert.NotContains(t, read(t, page, "name=smith"), "other:1")
		assert.Zero(t, store.scanned)
	})
}

func TestAHeldLockAmongManyThatRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		page := lockpage.New(lockpage.Store(store))
		other, err := guard.New(store, guard.Label("other:1"))
		require.NoError(t, err)
		for i := range 250 {
			_, err := guard.OncePer(t.Context(), other.Name(fmt.Sprint("daily-", i)), time.Hour, func(context.Context) error { return nil })
			require.NoError(t, err)
		}
		go guard.Do(t.Context(), other.Name("report"), func(context.Context) error { time.Sleep(10 * time.Minute); return nil })
		time.Sleep(5 * time.Minute)
		got := read(t, page, "")
		assert.Contains(t, got, "1 lock is held, for 5 min.")
		assert.Contains(t, got, "All locks | 1 held | ")
		assert.Contains(t, got, "report | other:15 min | ")
		time.Sleep(time.Hour)
		require.NoError(t, other.Close(t.Context()))
	})
}

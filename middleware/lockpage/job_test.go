package lockpage_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/runs"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

// wrapper hides the optional interfaces of a store from a type assertion.
type wrapper struct{ guard.Store }

func (w wrapper) Unwrap() guard.Store { return w.Store }

func runJob(t *testing.T, n guard.Name, result error) {
	t.Helper()
	ran, err := guard.OncePer(t.Context(), n, time.Hour, func(context.Context) error { time.Sleep(10 * time.Second); return result })
	assert.True(t, ran)
	assert.Equal(t, result, err)
}

func TestAnInterruptedRunShowsItsError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		stored, local := lockpage.New(lockpage.Store(store)), lockpage.New()
		locks, err := guard.New(store, guard.Observe(local))
		require.NoError(t, err)
		runJob(t, locks.Name("cut"), guard.ErrUnavailable)
		for _, page := range []*lockpage.Page{stored, local} {
			assert.Contains(t, read(t, page, "name=cut"), "Last rundeadguard: store unavailable")
			assert.NotContains(t, read(t, page, "name=cut"), "stopped reporting")
		}
	})
}

func TestTheLastRunOfAnotherProcessIsShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		page := lockpage.New(lockpage.Store(wrapper{store}))
		other, err := guard.New(store, guard.Label("pod-1"))
		require.NoError(t, err)
		go runJob(t, other.Name("good"), nil)
		go runJob(t, other.Name("bad"), errors.New("<b>disk</b>\u202e full"))
		time.Sleep(time.Second)
		assert.Contains(t, read(t, page, "name=bad"), "Last runrunning\nRun bypod-1\nBegan00:00:001 s ago\n")

		time.Sleep(14 * time.Second)
		assert.Contains(t, read(t, page, ""), "good | succeeded 5 s ago on pod-1 | ")
		assert.Contains(t, read(t, page, ""), "bad | failed 5 s ago on pod-1 | ")
		assert.Contains(t, read(t, page, "name=bad"), `Last runfailed&lt;b&gt;disk&lt;/b&gt;\u202e full`)

		time.Sleep(time.Hour)
		assert.Regexp(t, `(?s)Free\..*Last runfailed.*Took10 s`, read(t, page, "name=bad"))
		require.NoError(t, guard.Do(t.Context(), other.Name("bad"), func(context.Context) error {
			time.Sleep(2 * time.Second)
			assert.NotContains(t, read(t, page, "name=bad"), "failed", "a holder that records no run does not inherit an outcome")
			return nil
		}))
	})
}

// fixedRecord is a store with one record of runs, whose clock is an hour ahead.
type fixedRecord struct {
	*known
	guard.Saver

	value string
}

func (f fixedRecord) Load(context.Context, guard.Lease) (guard.Saved, error) {
	return guard.Saved{Value: f.value, Time: time.Now().Add(time.Hour)}, nil
}

func (f fixedRecord) ListSaved(_ context.Context, each func(string, guard.Saved) bool) error {
	each(f.holder.Name, guard.Saved{Value: f.value})
	return nil
}

func TestARunIsDeadByTheClockOfTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now().Add(time.Hour)
		value, err := runs.Record{}.With(runs.Run{State: runs.Running, Token: 64, Holder: "pod-1", Began: began, Alive: began.Add(30 * time.Second)})
		require.NoError(t, err)
		holder := guard.State{Name: "job", Holder: "pod-1", Token: 64, RetryIn: time.Hour}
		page := lockpage.New(lockpage.Store(fixedRecord{known: &known{holder: holder}, value: value}))
		time.Sleep(29 * time.Second)
		assert.NotContains(t, read(t, page, ""), "dead")
		time.Sleep(2 * time.Second)
		assert.Contains(t, read(t, page, ""), "job | dead on pod-1 | ")
		assert.Regexp(t, `(?s)Reserved by a run on pod-1 that has stopped reporting.*31 s ago`, read(t, page, "name=job"))
	})
}

func TestManyRecordsAreReadInSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		page := lockpage.New(lockpage.Store(store))
		other, err := guard.New(store)
		require.NoError(t, err)
		for i := range 100 {
			runJob(t, other.Name(fmt.Sprint("job-", i)), nil)
		}
		for _, want := range []int{64, 100} {
			assert.Equal(t, want, strings.Count(read(t, page, ""), "succeeded"))
			time.Sleep(2 * time.Second)
		}
	})
}

func TestAFailedRunOfThisProcessNeedsNoStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		page, hiding := lockpage.New(), lockpage.New(lockpage.HideNames())
		job := newGuard(t, page, guard.Observe(hiding)).Name("smith")
		runJob(t, job, errors.New("no mail for smith"))
		assert.Contains(t, read(t, page, "name=smith"), "Last runfailedno mail for smith\nRun byhere:1")
		_, link, _ := strings.Cut(ask(hiding, "").Body.String(), `class="name" href="?`)
		link, _, _ = strings.Cut(link, `"`)
		assert.Contains(t, read(t, hiding, link), "Last runfailed\n")

		time.Sleep(time.Hour)
		runJob(t, job, nil)
		assert.NotContains(t, read(t, page, "name=smith"), "failed")
	})
}

func TestAnUnknownAgeIsNotReadFromTheToken(t *testing.T) {
	page := lockpage.New(lockpage.Store(&known{holder: guard.State{Name: "a", Holder: "pod-1", Token: 64, RetryIn: time.Hour}}))
	assert.Contains(t, read(t, page, "name=a"), "Held by pod-1; the store does not report since when.")
	assert.Contains(t, read(t, page, ""), "1 lock is held.\n")
}

type ownCommand struct{ *known }

func (ownCommand) BreakCommand(string, fence.Token) string { return "SELECT 1" }

func TestAWrappedStoreKeepsItsOwnCommands(t *testing.T) {
	store := ownCommand{&known{holder: guard.State{Name: "a", Holder: "pod-1", RetryIn: time.Hour}}}
	page := lockpage.New(lockpage.Store(guard.Stack(store, func(s guard.Store) guard.Store { return wrapper{s} })))
	got := read(t, page, "name=a")
	assert.Contains(t, got, "pod-1")
	assert.NotContains(t, got, "holdfast watch")
}

type failingRelease struct{ guard.Store }

func (failingRelease) Release(context.Context, guard.Lease) error { return guard.ErrUnavailable }

func TestAResultThatWasNotStoredIsExplained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		page := lockpage.New()
		locks, err := guard.New(failingRelease{memstore.New()}, guard.Observe(page))
		require.NoError(t, err)
		_, err = guard.Remember(t.Context(), locks.Name("a"), time.Hour, func(context.Context) (int, error) { return 1, nil })
		require.ErrorIs(t, err, guard.ErrLost)
		assert.Contains(t, read(t, page, ""), "the store did not confirm the result | had finished, and may run again")
		time.Sleep(2 * time.Hour) // The Guard retries the release in the background.
	})
}

func TestEachLockOfAllIsCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		page := lockpage.New()
		locks := newGuard(t, page)
		require.NoError(t, guard.All(t.Context(), []guard.Name{locks.Name("a"), locks.Name("b"), locks.Name("c")}, func(context.Context) error {
			time.Sleep(time.Second)
			assert.Contains(t, read(t, page, ""), "3 locks are held, the longest for 1 s.")
			return nil
		}))
		assert.Contains(t, read(t, page, ""), "This process holds no lock.")
	})
}

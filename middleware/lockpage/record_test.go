package lockpage_test

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

func newGuard(t testing.TB, page *lockpage.Page, opts ...guard.Option) *guard.Guard {
	t.Helper()
	locks, err := guard.New(memstore.New(), append(opts, guard.Observe(page), guard.Label("here:1"))...)
	require.NoError(t, err)
	return locks
}

func ask(page http.Handler, query string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodGet, "http://localhost/debug/locks?"+query, nil)
	r.RemoteAddr = "127.0.0.1:1000"
	r.Header.Set("Connection", "keep-alive")
	w := httptest.NewRecorder()
	page.ServeHTTP(w, r)
	return w
}

var tags = regexp.MustCompile(`<[^>]*>`)

// read returns the words of the page, a line for each row.
func read(t *testing.T, page http.Handler, query string) string {
	t.Helper()
	w := ask(page, query)
	require.Equal(t, http.StatusOK, w.Code)
	_, s, _ := strings.Cut(w.Body.String(), "<main")
	s = strings.NewReplacer("</td>", " | ", "</dd>", "\n", "</tr>", "\n", "</p>", "\n", "</h1>", "\n", "\u00a0", " ").Replace(s)
	return tags.ReplaceAllString(s, "")
}

// learn lets a page see how long a lock is usually held.
func learn(t *testing.T, n guard.Name, usual time.Duration) {
	for range 5 {
		require.NoError(t, guard.Do(t.Context(), n, func(context.Context) error { time.Sleep(usual); return nil }))
	}
}

func TestWorkThatShutdownCancelsHasLostItsLeaseOnlyIfItOutlivesIt(t *testing.T) {
	for stopsAfter, lost := range map[time.Duration]bool{0: false, time.Minute: true} {
		synctest.Test(t, func(t *testing.T) {
			page := lockpage.New()
			locks := newGuard(t, page)
			drain, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			require.ErrorIs(t, guard.Do(t.Context(), locks.Name("a"), func(ctx context.Context) error {
				go locks.Shutdown(drain)
				<-ctx.Done()
				time.Sleep(stopsAfter)
				return ctx.Err()
			}), guard.ErrLost)
			assert.Equal(t, lost, strings.Contains(read(t, page, ""), "Lost leases"))
		})
	}
}

func TestWhoWaitsForWhom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		page := lockpage.New()
		locks := newGuard(t, page)
		orders, stock := locks.Class("order"), locks.Class("stock")
		learn(t, stock.Name("1"), time.Second)
		for i := range 3 {
			go guard.Do(t.Context(), orders.Name(fmt.Sprint(i)), func(ctx context.Context) error {
				time.Sleep(time.Duration(i) * time.Second)
				return guard.Do(ctx, stock.Name("7"), func(context.Context) error { time.Sleep(70 * time.Second); return nil })
			})
		}
		time.Sleep(65 * time.Second)
		got := read(t, page, "")
		assert.Contains(t, got, "stock/7 looks stuck\n")
		assert.Contains(t, got, "This process has held it for 1 min 5 s; 1 s is usual. 2 calls of this process wait, and hold 2 locks meanwhile.")
		assert.Contains(t, got, "order/1 is first in the queue")
		assert.Contains(t, got, "this process for order/2 | 1 min 3 s | ")
		assert.Contains(t, got, "stock/7 | this process1 min 5 s | 2 | 1 min 4 s | ")
		assert.Contains(t, got, "2 more locks are held by calls that wait for stock/7.")
		time.Sleep(4 * time.Minute)
		got = read(t, page, "name=stock/7")
		assert.Contains(t, got, "This process does not hold it.")
		assert.Contains(t, got, "for order/1 | 1 min 9 s | 1 min 10 s | ")
		require.NoError(t, locks.Close(t.Context()))
	})
}

func TestAStoreThatCannotBeLookedInto(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, page := memstore.New(), lockpage.New()
		other, err := guard.New(store, guard.Label("other:1"))
		require.NoError(t, err)
		locks, err := guard.New(struct{ guard.Store }{store}, guard.Observe(page))
		require.NoError(t, err)
		learn(t, locks.Name("a"), time.Second)
		go guard.Do(t.Context(), other.Name("a"), func(context.Context) error { time.Sleep(5 * time.Minute); return nil })
		synctest.Wait()
		for range 4 { // those who come later are told what was known before
			go guard.Do(t.Context(), locks.Name("a"), func(context.Context) error { return nil })
			time.Sleep(30 * time.Second)
		}
		got := read(t, page, "")
		assert.Contains(t, got, "a looks stuck\n")
		assert.Contains(t, got, "other:1 has held it for 2 min; 1 s is usual. 4 calls of this process wait.")
		assert.Contains(t, got, "Is the holder alive?Not known")
		time.Sleep(4 * time.Minute)
		assert.Contains(t, read(t, page, ""), "Nobody waits in this process\n")
		require.NoError(t, locks.Close(t.Context()))
		require.NoError(t, other.Close(t.Context()))
	})
}

// dead is a store whose server can go away.
type dead struct {
	guard.Store
	gone bool
}

func (d *dead) Renew(ctx context.Context, l guard.Lease) (guard.Lease, error) {
	if d.gone {
		return l, guard.ErrUnavailable
	}
	return d.Store.Renew(ctx, l)
}

func TestWorkThatGoesOnWithoutItsLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		page := lockpage.New()
		locks, err := guard.New(&dead{Store: memstore.New(), gone: true}, guard.Observe(page), guard.TTL(10*time.Second))
		require.NoError(t, err)
		go guard.Do(t.Context(), locks.Name("report"), func(ctx context.Context) error {
			<-ctx.Done()
			time.Sleep(5 * time.Second)
			return nil
		})
		time.Sleep(12 * time.Second)
		got := read(t, page, "")
		assert.Contains(t, got, "report goes on without its lock\n")
		assert.Contains(t, got, "no renewal got through for 10 s | still runs | ")
		time.Sleep(5 * time.Second)
		got = read(t, page, "")
		assert.Contains(t, got, "Nobody waits in this process\n")
		assert.Contains(t, got, "stopped after 5 s")
		require.NoError(t, locks.Close(t.Context()))
	})
}

// MaxHold ends the work's context, but the lease is left to end by itself: until then nobody else
// can enter.
func TestWorkPastMaxHoldIsSafeWhileItsLeaseStands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		page := lockpage.New()
		locks := newGuard(t, page, guard.MaxHold(5*time.Second))
		go guard.Do(t.Context(), locks.Name("a"), func(context.Context) error { time.Sleep(time.Minute); return nil })
		time.Sleep(15 * time.Second)
		got := read(t, page, "")
		assert.Contains(t, got, "Nobody waits in this process\n")
		assert.Contains(t, got, "the work took longer than MaxHold allows | is being cancelled")
		time.Sleep(30 * time.Second)
		assert.Contains(t, read(t, page, ""), "a goes on without its lock\n")
		time.Sleep(time.Minute)
		require.NoError(t, locks.Close(t.Context()))
	})
}

func TestCallsThatGaveUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		page := lockpage.New()
		locks := newGuard(t, page)
		jobs := locks.Class("job")
		go guard.Do(t.Context(), jobs.Name("a"), func(context.Context) error { time.Sleep(time.Minute); return nil })
		synctest.Wait()
		err := guard.Do(t.Context(), jobs.Name("a").Wait(2*time.Second), func(context.Context) error { return nil })
		require.ErrorIs(t, err, guard.ErrHeld)
		_, err = guard.Try(t.Context(), jobs.Name("a"), func(context.Context) error { return nil })
		require.NoError(t, err)
		time.Sleep(time.Minute)
		assert.Contains(t, read(t, page, ""), "job | 3 | 33% | ", "calls, share that had to wait")
		assert.Regexp(t, `job \| 3 \| .* \| 1 \| \n`, read(t, page, ""), "a call that does not want to wait has not given up")
		require.NoError(t, locks.Close(t.Context()))
	})
}

func TestHiddenNamesAreNowhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		page := lockpage.New(lockpage.HideNames())
		locks := newGuard(t, page)
		learn(t, locks.Class("customer").Name("jones"), time.Second)
		for range 2 {
			go guard.Do(t.Context(), locks.Class("customer").Name("smith"), func(context.Context) error { time.Sleep(time.Hour); return nil })
		}
		time.Sleep(2 * time.Minute)
		body := ask(page, "").Body.String()
		assert.NotContains(t, body, "smith")
		assert.NotContains(t, body, "holdfast unlock")
		assert.Regexp(t, `<h1[^>]*><span>customer/[0-9a-f]{8}</span> looks stuck`, body)
		time.Sleep(2 * time.Hour)
		require.NoError(t, locks.Close(t.Context()))
	})
}

// Two pages in one Guard, and calls inside calls, must not take each other's events.
func TestTwoPagesSeeTheSame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		one, two := lockpage.New(), lockpage.New()
		locks := newGuard(t, one, guard.Observe(two))
		err := guard.Do(t.Context(), locks.Name("outer"), func(ctx context.Context) error {
			return guard.Do(ctx, locks.Name("inner"), func(context.Context) error { time.Sleep(time.Second); return nil })
		})
		require.NoError(t, err)
		assert.Equal(t, read(t, one, ""), read(t, two, ""))
		require.NoError(t, locks.Close(t.Context()))
	})
}

// Several hold the name together, so that its token says nothing of who does.
func TestHoldersOfAtMostChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		page := lockpage.New()
		for _, who := range []string{"first:1", "second:1"} {
			call := guard.Call{Name: "a", Places: 2, At: time.Now()}
			ctx := page.Begin(t.Context(), call)
			page.Event(ctx, guard.Event{Call: call, Kind: guard.Waiting, At: time.Now(), Holder: &guard.HeldError{Holder: who, Places: 2}})
			assert.Contains(t, read(t, page, ""), "a | "+who+" | 1 | ")
			page.End(ctx, guard.Outcome{Call: call, Result: guard.ResultCanceled})
		}
	})
}

func TestAPageThatIsThereTwiceCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		page := lockpage.New()
		jobs := newGuard(t, page).Class("job", guard.Observe(page))
		for range 3 {
			require.NoError(t, guard.Do(t.Context(), jobs.Name("a"), func(ctx context.Context) error {
				return guard.Do(ctx, jobs.Name("b"), func(context.Context) error { return nil })
			}))
		}
		time.Sleep(time.Minute)
		got := read(t, page, "")
		assert.Contains(t, got, "This process holds no lock.")
		assert.Contains(t, got, "job | 6 | 0% | ")
		require.NoError(t, jobs.Close(t.Context()))
	})
}

func TestMemoryIsBounded(t *testing.T) {
	before := heap()
	page := lockpage.New()
	observe(page, "in use", func() {
		for i := range 30_000 {
			observe(page, fmt.Sprintf("tenant/%030d", i), func() {})
		}
	})
	grown := heap() - before
	t.Logf("%.1f MB", float64(grown)/1e6)
	assert.Less(t, grown, 8_000_000)
	assert.Contains(t, read(t, page, ""), "of 10,000")
	assert.Contains(t, read(t, page, "q=in+use"), "in use | not held here", "what is in use is not forgotten")
}

func TestThePageStaysSmall(t *testing.T) {
	page := lockpage.New()
	for i := range 10_000 {
		observe(page, fmt.Sprint(strings.Repeat("<&", 200), i), func() {})
	}
	for range 5 {
		observe(page, "popular", func() {})
	}
	began := time.Now().Add(-time.Hour)
	holder := &guard.HeldError{Holder: "other:1", Token: fence.Token(began.UnixMicro()), Time: time.Now()}
	for range 1000 {
		call := guard.Call{Name: "popular", At: began}
		page.Event(page.Begin(t.Context(), call), guard.Event{Call: call, Kind: guard.Waiting, At: time.Now(), Holder: holder})
	}
	for _, query := range []string{"", "name=popular"} {
		html := ask(page, query).Body.String()
		assert.Contains(t, html, "popular</span> looks stuck")
		assert.Contains(t, html, "1,000 calls")
		assert.Less(t, strings.Count(html, "<"), 2*5000, "tags that open or close")
		assert.Less(t, len(html), 1_500_000, "names are long, escaped, and there three times")
	}
}

// observe tells a page of one call, as a Guard does.
func observe(page guard.Observer, name string, work func()) {
	call := guard.Call{Name: name, Class: "tenant", At: time.Now()}
	ctx := page.Begin(context.Background(), call)
	page.Event(ctx, guard.Event{Call: call, Kind: guard.Granted, At: time.Now()})
	work()
	page.End(ctx, guard.Outcome{Call: call, Result: guard.ResultAcquired, HeldFor: time.Since(call.At)})
}

func heap() int {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// nothing is the cheapest observer there is.
type nothing struct{}

func (nothing) Begin(ctx context.Context, _ guard.Call) context.Context { return ctx }
func (nothing) Event(context.Context, guard.Event)                      {}
func (nothing) End(context.Context, guard.Outcome)                      {}

func TestACallCostsOneAllocation(t *testing.T) {
	work := func(context.Context) error { return nil }
	cost := func(o guard.Observer) float64 {
		locks, err := guard.New(memstore.New(), guard.Observe(o))
		require.NoError(t, err)
		name := locks.Name("a")
		least := math.Inf(1)
		for range 200 { // The race detector empties pools at random.
			least = min(least, testing.AllocsPerRun(1, func() { guard.Do(t.Context(), name, work) }))
		}
		return least
	}
	assert.LessOrEqual(t, cost(lockpage.New())-cost(nothing{}), 1.0)
}

// What the page adds to a call.
func BenchmarkObserve(b *testing.B) {
	page := lockpage.New()
	work := func() {}
	for b.Loop() {
		observe(page, "tenant/1", work)
	}
}

func BenchmarkPageOf200Rows(b *testing.B) {
	page := lockpage.New()
	for i := range 10_000 {
		observe(page, fmt.Sprint("tenant/", i), func() {})
	}
	for b.Loop() {
		b.SetBytes(int64(ask(page, "").Body.Len()))
	}
}

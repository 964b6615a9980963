package guard_test

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// uses run fn in the ways that more than one process may want to. Each returns once fn has
// run, or at once if it does not run now.
var uses = []struct {
	name string
	use  func(ctx context.Context, g *guard.Guard, fn func(context.Context) error) error
}{
	{"AtMost", func(ctx context.Context, g *guard.Guard, fn func(context.Context) error) error {
		return guard.Do(ctx, g.With(guard.AtMost(1)).Name("x"), fn)
	}},
	{"OncePer", func(ctx context.Context, g *guard.Guard, fn func(context.Context) error) error {
		_, err := guard.OncePer(ctx, g.Name("x"), time.Hour, fn)
		return err
	}},
	{"Remember", func(ctx context.Context, g *guard.Guard, fn func(context.Context) error) error {
		_, err := guard.Remember(ctx, g.Name("x"), time.Hour, func(ctx context.Context) (int, error) { return 1, fn(ctx) })
		return err
	}},
	{"Lead", func(ctx context.Context, g *guard.Guard, fn func(context.Context) error) error {
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		return guard.Lead(ctx, g.Name("x"), func(ctx context.Context) error { defer stop(); return fn(ctx) })
	}},
}

// pauseBefore returns the pause between two tries. A commit's checks try less often while due is far off.
func pauseBefore(due time.Time) time.Duration {
	const pause = 100 * time.Millisecond
	if time.Until(due) > 20*time.Second {
		return tier.Pick(5*time.Second, pause)
	}
	return pause
}

// What becomes of a run decides when another process may run.
func TestWhenTheNextProcessRuns(t *testing.T) {
	const ttl = 10 * time.Second
	for what, row := range map[string]struct {
		end  func(ctx context.Context, store *faults) error
		next [4]time.Duration // since the run began, for each of uses
	}{
		"success": {func(context.Context, *faults) error { return nil }, [4]time.Duration{0, 54 * time.Minute, time.Hour, 0}},
		"error":   {func(context.Context, *faults) error { return errWork }, [4]time.Duration{0, 54 * time.Minute, 0, 0}},
		"panic":   {func(context.Context, *faults) error { panic(errWork) }, [4]time.Duration{0, 54 * time.Minute, 0, 0}},
		"Goexit":  {func(context.Context, *faults) error { runtime.Goexit(); return nil }, [4]time.Duration{0, 54 * time.Minute, 0, 0}},
		"the process dies": {func(ctx context.Context, store *faults) error {
			store.mode.Store(frozen) // nothing of it is heard again
			return untilDone(ctx)
		}, [4]time.Duration{ttl, 54 * time.Minute, ttl, ttl}},
		"the lease is lost": {func(ctx context.Context, store *faults) error {
			store.mode.Store(refuses)
			defer store.mode.Store(passes)
			return untilDone(ctx)
		}, [4]time.Duration{ttl, 54 * time.Minute, ttl, ttl}},
		"the data are lost": {func(ctx context.Context, store *faults) error {
			store.wipe()
			return untilDone(ctx)
		}, [4]time.Duration{}},
	} {
		for i, u := range uses {
			t.Run(what+" "+u.name, func(t *testing.T) {
				bubble(t, func(t *testing.T) {
					shared := newWipeable()
					store := &faults{Store: shared}
					first, second := newGuard(t, store, guard.TTL(ttl)), newGuard(t, shared, guard.TTL(ttl))
					start := time.Now()
					go func() {
						defer func() { _ = recover() }()
						_ = u.use(context.Background(), first, func(ctx context.Context) error { return row.end(ctx, store) })
					}()
					synctest.Wait()
					var ran time.Duration = -1
					for ; ran < 0; time.Sleep(pauseBefore(start.Add(row.next[i]))) {
						assert.NoError(t, u.use(t.Context(), second, func(context.Context) error { ran = time.Since(start); return nil }))
					}
					assert.InDelta(t, row.next[i], ran, float64(200*time.Millisecond), "%v instead of %v", ran, row.next[i])
					_ = first.Close(t.Context())
				})
			})
		}
	}
}

// The store is away when the run is due: it comes a little later, and only once.
func TestAnOutageOnlyDelaysARun(t *testing.T) {
	for mode, what := range map[int32]string{refuses: "refuses", frozen: "is silent"} {
		for _, u := range uses {
			t.Run(u.name+" while the store "+what, func(t *testing.T) {
				bubble(t, func(t *testing.T) {
					store := newFaults()
					store.mode.Store(mode)
					start := time.Now()
					time.AfterFunc(3*time.Second, func() { store.mode.Store(passes) })
					g := newGuard(t, store)
					runs := 0
					assert.NoError(t, u.use(t.Context(), g, func(context.Context) error { runs++; return nil }))
					assert.Equal(t, 1, runs)
					assert.Less(t, time.Since(start), 11*time.Second, "a request without an answer is repeated after 10 s")
					assert.NoError(t, g.Close(t.Context()))
				})
			})
		}
	}
}

package casstore_test

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/casstore"
	"github.com/holdfast-go/holdfast/retry"
)

// trouble lets one method of a backend misbehave while it is on.
type trouble struct {
	method string
	on     atomic.Bool
	act    func() error
}

func (tr *trouble) before(method string) error {
	if tr.on.Load() && method == tr.method {
		return tr.act()
	}
	return nil
}

// reach calls the store so that it needs the method.
func reach(ctx context.Context, store *casstore.Store, method string) error {
	if method == "List" {
		return store.List(ctx, func(guard.State) bool { return true })
	}
	_, err := store.Acquire(ctx, guard.Request{Name: "report", Owner: "owner", TTL: ttl})
	return err
}

var methods = []string{"Get", "Peek", "Put", "List", "Now"}

func silenceLog(t *testing.T) {
	old := slog.Default()
	slog.SetDefault(slog.New(slog.DiscardHandler))
	t.Cleanup(func() { slog.SetDefault(old) })
}

func TestAPanicFailsOneRequest(t *testing.T) {
	silenceLog(t)
	for _, method := range methods {
		bubble(t, func(t *testing.T, s *server) {
			tr := &trouble{method: method, act: func() error { panic("boom") }}
			store := open(t, replica{client{server: s, before: tr.before}})
			tr.on.Store(true)
			err := reach(t.Context(), store, method)
			require.ErrorIs(t, err, guard.ErrUnavailable, method)
			require.ErrorContains(t, err, "the backend panicked: boom", method)
			tr.on.Store(false)
			assert.NoError(t, reach(t.Context(), store, method), method)
		})
	}
}

func TestACallThatIgnoresItsContextHoldsUpNobody(t *testing.T) {
	for _, method := range methods {
		bubble(t, func(t *testing.T, s *server) {
			end := make(chan struct{})
			defer close(end)
			tr := &trouble{method: method, act: func() error { <-end; return assert.AnError }}
			store := open(t, replica{client{server: s, before: tr.before}})
			tr.on.Store(true)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			start := time.Now()
			require.ErrorIs(t, reach(ctx, store, method), context.DeadlineExceeded, method)
			assert.Less(t, time.Since(start), 1100*time.Millisecond, method)

			start = time.Now()
			err := reach(t.Context(), store, method)
			require.ErrorIs(t, err, guard.ErrUnavailable, method)
			assert.Less(t, time.Since(start), 10100*time.Millisecond, method)
			tr.on.Store(false)
			assert.NoError(t, reach(t.Context(), store, method), method)
		})
	}
}

func TestCallsThatNeverReturnLeaveNoDelayBehindAndCostOneGoroutineEach(t *testing.T) {
	bubble(t, func(t *testing.T, s *server) {
		end := make(chan struct{})
		defer close(end)
		tr := &trouble{method: "Put", act: func() error { <-end; return assert.AnError }}
		store := open(t, client{server: s, before: tr.before})
		use(t, store, "report")
		tr.on.Store(true)
		var callers sync.WaitGroup
		for range 20 {
			callers.Go(func() { assert.ErrorIs(t, reach(t.Context(), store, "Put"), guard.ErrUnavailable) })
			time.Sleep(time.Second)
		}
		callers.Wait()
		stacks := make([]byte, 1<<20)
		stacks = stacks[:runtime.Stack(stacks, true)]
		assert.Contains(t, string(stacks), "created by github.com/holdfast-go/holdfast/guard/internal/cas.")
		assert.NotContains(t, string(stacks), "created by github.com/holdfast-go/holdfast/guard/casstore.")

		tr.on.Store(false)
		time.Sleep(20 * time.Second)
		start := time.Now()
		use(t, store, "report")
		assert.Zero(t, time.Since(start))
	})
}

func TestCloseEndsARequestThatIgnoresItsContext(t *testing.T) {
	for name, request := range map[string]func(context.Context, *casstore.Store) error{
		"Acquire": func(ctx context.Context, store *casstore.Store) error { return reach(ctx, store, "Get") },
		"List":    func(ctx context.Context, store *casstore.Store) error { return reach(ctx, store, "List") },
		"Inspect": func(ctx context.Context, store *casstore.Store) error {
			_, _, err := store.Inspect(ctx, "report")
			return err
		},
	} {
		bubble(t, func(t *testing.T, s *server) {
			end := make(chan struct{})
			defer close(end)
			store := open(t, client{server: s, before: func(string) error { <-end; return assert.AnError }})
			start := time.Now()
			time.AfterFunc(time.Second, func() { assert.NoError(t, store.Close()) })
			require.ErrorContains(t, request(t.Context(), store), "the store is closed", name)
			assert.WithinRange(t, time.Now(), start.Add(time.Second), start.Add(1050*time.Millisecond), name)
		})
	}
}

func TestALeaseOutlastsAnOutageWhoseCallsReturnLate(t *testing.T) {
	silenceLog(t)
	for _, late := range []time.Duration{4 * time.Second, 7 * time.Second, 9 * time.Second, 12345 * time.Millisecond, time.Minute} {
		bubble(t, func(t *testing.T, s *server) {
			var outage atomic.Bool
			locks := newGuard(t, open(t, client{server: s, before: func(string) error {
				if outage.Load() {
					time.Sleep(late)
				}
				return nil
			}}), guard.TTL(30*time.Second))
			time.AfterFunc(9*time.Second, func() { outage.Store(true) })
			time.AfterFunc(24*time.Second, func() { outage.Store(false) })
			var holders sync.WaitGroup
			var lost atomic.Int64
			for i := range 100 {
				holders.Go(func() {
					if guard.Do(t.Context(), locks.Name(fmt.Sprint(i)), func(context.Context) error { time.Sleep(40 * time.Second); return nil }) != nil {
						lost.Add(1)
					}
				})
			}
			holders.Wait()
			assert.Zero(t, lost.Load(), "calls take %v", late)
		})
	}
}

func TestACallThatReturnsLateEndsTheLimitOnCalls(t *testing.T) {
	bubble(t, func(t *testing.T, s *server) {
		end := make(chan struct{})
		defer close(end)
		tr := &trouble{method: "Get", act: func() error { <-end; return assert.AnError }}
		store := open(t, client{server: s, before: func(method string) error {
			time.Sleep(100 * time.Millisecond)
			return tr.before(method)
		}})
		inspect := func(limit time.Duration) error {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			_, _, err := store.Inspect(ctx, "report")
			return err
		}
		tr.on.Store(true)
		var callers sync.WaitGroup
		for range 1100 {
			callers.Go(func() { assert.Error(t, inspect(time.Second)) })
		}
		callers.Wait()
		tr.on.Store(false)
		require.ErrorIs(t, inspect(20*time.Millisecond), context.DeadlineExceeded)
		time.Sleep(200 * time.Millisecond) // That read returns after Get and Now, well before the next call is admitted.
		assert.NoError(t, inspect(time.Second))
	})
}

func TestDiagnoseBlamesOnlyTheMethodThatHangs(t *testing.T) {
	bubble(t, func(t *testing.T, s *server) {
		end := make(chan struct{})
		defer close(end)
		tr := &trouble{method: "List", act: func() error { <-end; return assert.AnError }}
		tr.on.Store(true)
		slow := func(method string) error {
			time.Sleep(60 * time.Millisecond) // A call that has no time left then fails.
			return tr.before(method)
		}
		found := fmt.Sprint(open(t, client{server: s, before: slow}).Diagnose(t.Context()))
		assert.Contains(t, found, "cannot be listed")
		assert.NotContains(t, found, "cannot be deleted")
	})
}

func TestCallsThatNeverReturnDoNotPileUp(t *testing.T) {
	bubble(t, func(t *testing.T, s *server) {
		end := make(chan struct{})
		defer close(end)
		tr := &trouble{method: "Get", act: func() error { <-end; return assert.AnError }}
		store := open(t, client{server: s, before: tr.before})
		tr.on.Store(true)
		inspect := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			defer cancel()
			_, _, err := store.Inspect(ctx, "report")
			return err
		}
		var callers sync.WaitGroup
		for range 1000 { // These are 100 calls a second for 100 s.
			for range 10 {
				callers.Go(func() { assert.Error(t, inspect()) })
			}
			time.Sleep(100 * time.Millisecond)
		}
		callers.Wait()
		assert.InDelta(t, 1024+90, s.count()["Get"], 30)

		tr.on.Store(false)
		time.Sleep(time.Second)
		for range 3 {
			assert.NoError(t, inspect())
		}
	})
}

func TestAWrongSetupIsFinalAtOnceOrAfterTwoMinutes(t *testing.T) {
	for _, method := range methods {
		bubble(t, func(t *testing.T, s *server) {
			tr := &trouble{method: method, act: func() error { return fmt.Errorf("%w: no such user", casstore.ErrSetup) }}
			var b casstore.Backend = client{server: s, before: tr.before}
			if method == "Peek" { // Otherwise its successes would count for Get too.
				b = replica{b.(client)}
			}
			store := open(t, b)
			use(t, open(t, client{server: s}), "report")
			tr.on.Store(true)
			err := reach(t.Context(), store, method)
			require.ErrorIs(t, err, guard.ErrUnavailable, method)
			require.ErrorContains(t, err, "no such user", method)
			assert.True(t, retry.IsPermanent(err), method)

			tr.on.Store(false)
			require.NoError(t, reach(t.Context(), store, method), method)
			tr.on.Store(true)
			time.Sleep(time.Second) // At the same instant a repeated request would change nothing.
			for start := time.Now(); time.Since(start) <= 2*time.Minute; time.Sleep(30 * time.Second) {
				err := reach(t.Context(), store, method)
				require.ErrorIs(t, err, casstore.ErrSetup, method)
				assert.Equal(t, time.Since(start) == 2*time.Minute, retry.IsPermanent(err), "%s after %v", method, time.Since(start))
			}
		})
	}
}

// careless gives answers that the interface rules out.
type careless struct {
	client
	item casstore.Item
	next string
}

func (c careless) Get(context.Context, string) (casstore.Item, error) { return c.item, nil }
func (c careless) Now(context.Context) (time.Time, error)             { return time.Time{}, nil }

func (c careless) List(context.Context, string) ([]casstore.Item, string, error) {
	return []casstore.Item{c.item}, c.next, nil
}

func TestAnImpossibleAnswerIsNamed(t *testing.T) {
	for want, tc := range map[string]struct {
		method  string
		backend careless
	}{
		"data but no version":      {"Get", careless{item: casstore.Item{Data: []byte("{}")}}},
		"Now has returned no time": {"Get", careless{}},
		"an item without a key":    {"List", careless{item: casstore.Item{Version: "1"}}},
		"cursor that it was given": {"List", careless{item: casstore.Item{Key: "k", Now: time.Now()}, next: "again"}},
	} {
		err := reach(t.Context(), open(t, tc.backend), tc.method)
		require.ErrorIs(t, err, guard.ErrUnsupported, want)
		assert.ErrorContains(t, err, want)
	}
}

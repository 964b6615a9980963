package guard_test

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/retry"
)

// These helpers make calls, and record how they end.

var errWork = errors.New("work failed")

var errNotReturned = errors.New("the call has not returned")

func lasting(d time.Duration) func(context.Context) error {
	return func(context.Context) error {
		time.Sleep(d)
		return nil
	}
}

// use runs fn under the name x, some times.
func use(t *testing.T, g *guard.Guard, times int, fn func(context.Context) error) {
	t.Helper()
	for range times {
		require.NoError(t, guard.Do(t.Context(), g.Name("x"), fn))
	}
}

func doWithin(ctx context.Context, limit time.Duration, n guard.Name) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return guard.Do(ctx, n, nothing)
}

// started runs call until it blocks, and returns where its result will be.
func started(call func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- call() }()
	synctest.Wait()
	return result
}

// alone runs f on a goroutine of its own and waits for its end.
func alone(f func()) {
	var one sync.WaitGroup
	one.Go(f)
	one.Wait()
}

// callEnd is how and when a call has ended.
type callEnd struct {
	err error
	at  time.Duration
}

func (e callEnd) is(t *testing.T, want error, after time.Duration) {
	t.Helper()
	assert.ErrorIs(t, e.err, want)
	assert.Equal(t, after, e.at)
}

// startCall makes a call in the background, and returns once that waits. The result has how long it took.
func startCall(t *testing.T, n guard.Name) <-chan callEnd {
	t.Helper()
	began, end := time.Now(), make(chan callEnd, 1)
	go func() {
		err := guard.Do(t.Context(), n, nothing)
		end <- callEnd{err, time.Since(began)}
	}()
	synctest.Wait()
	return end
}

// threeTries ends after threeTriesTake, since the Guard adds a millisecond to each pause.
var threeTries = retry.Constant(500 * time.Millisecond).Attempts(3)

const threeTriesTake = 1002 * time.Millisecond

// limitedCall makes one call with a limit, which is a Wait or a deadline.
type limitedCall func(t *testing.T, n guard.Name, limit time.Duration) callEnd

var limitedCalls = map[string]limitedCall{
	"Wait": func(t *testing.T, n guard.Name, limit time.Duration) callEnd { return <-startCall(t, n.Wait(limit)) },
	"deadline": func(t *testing.T, n guard.Name, limit time.Duration) callEnd {
		began := time.Now()
		return callEnd{doWithin(t.Context(), limit, n), time.Since(began)}
	},
}

// observedCall starts a call with a trace of its own, and returns once that waits or works.
func observedCall(t *testing.T, g *guard.Guard, trace string, work time.Duration) <-chan guard.Outcome {
	t.Helper()
	seen, outcome := &recorder{}, make(chan guard.Outcome, 1)
	go func() {
		_ = guard.Do(guard.WithTrace(t.Context(), trace), g.With(guard.Observe(seen)).Name("a"), lasting(work))
		outcome <- seen.outcomes[0]
	}()
	synctest.Wait()
	return outcome
}

// exits is an observer that ends the goroutine at the first event of a kind, as a test
// does that fails there.
type exits struct {
	recorder
	kind guard.Kind
	once sync.Once
}

func (e *exits) Event(ctx context.Context, ev guard.Event) {
	e.recorder.Event(ctx, ev)
	if ev.Kind == e.kind {
		e.once.Do(runtime.Goexit)
	}
}

// polledContext counts how often a call looks at it, which it does whenever it wakes up.
type polledContext struct {
	context.Context
	looks *atomic.Int64
}

func (c polledContext) Err() error {
	c.looks.Add(1)
	return c.Context.Err()
}

// insideWork runs f as tracked work in virtual time, on a healthy store whose grants take trip.
func insideWork(t *testing.T, trip time.Duration, f func(ctx context.Context, t *testing.T, g *guard.Guard, store *faults)) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			select {
			case <-time.After(trip):
				return store.Store.Acquire(ctx, r)
			case <-ctx.Done():
				return guard.Lease{}, ctx.Err()
			}
		}
		g := newGuard(t, store)
		require.NoError(t, guard.Do(t.Context(), g.Name("first"), nothing))
		ctx, done, err := g.Track(t.Context())
		require.NoError(t, err)
		f(ctx, t, g, store)
		done()
		synctest.Wait()
		store.mode.Store(passes)
		time.Sleep(time.Minute) // A release that met the frozen store times out and is repeated.
		require.NoError(t, g.Close(t.Context()))
	})
}

func meetOutage(ctx context.Context, t *testing.T, store *faults, n guard.Name) {
	store.mode.Store(refuses)
	defer store.mode.Store(passes)
	_, err := guard.Try(ctx, n, nothing)
	require.ErrorIs(t, err, guard.ErrUnavailable)
}

func ranNow(t *testing.T, n guard.Name, period time.Duration) bool {
	t.Helper()
	ran, err := guard.OncePer(t.Context(), n, period, nothing)
	require.NoError(t, err)
	return ran
}

func saveUnderLock(t *testing.T, n guard.Name, v int) error {
	return guard.Do(t.Context(), n, func(ctx context.Context) error { return guard.Save(ctx, n, time.Hour, v) })
}

func savedInt(t *testing.T, n guard.Name) int {
	t.Helper()
	v, ok, err := guard.Load[int](t.Context(), n)
	require.NoError(t, err)
	require.True(t, ok)
	return v
}

func shutdownWithin(t *testing.T, g *guard.Guard, d time.Duration) error {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	return g.Shutdown(ctx)
}

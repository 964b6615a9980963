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
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/retry"
)

// These helpers serve the tests of more than one part.

// distant is a store a round trip of 10 ms away.
func distant() *faults {
	f := newFaults()
	f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
		time.Sleep(5 * time.Millisecond)
		defer time.Sleep(5 * time.Millisecond)
		return f.Store.Acquire(ctx, r)
	}
	f.release = func(ctx context.Context, l guard.Lease) error {
		time.Sleep(5 * time.Millisecond)
		defer time.Sleep(5 * time.Millisecond)
		return f.Store.Release(ctx, l)
	}
	return f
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

// silentAfter is a store that answers n requests and no more.
func silentAfter(n int32) *faults {
	store := newFaults()
	store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
		if store.acquires.Load() > n {
			return guard.Lease{}, hang(ctx)
		}
		return store.Store.Acquire(ctx, r)
	}
	return store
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

func doWithin(ctx context.Context, limit time.Duration, n guard.Name) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return guard.Do(ctx, n, nothing)
}

func meetOutage(ctx context.Context, t *testing.T, store *faults, n guard.Name) {
	store.mode.Store(refuses)
	defer store.mode.Store(passes)
	_, err := guard.Try(ctx, n, nothing)
	require.ErrorIs(t, err, guard.ErrUnavailable)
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

// alone runs f on a goroutine of its own and waits for its end.
func alone(f func()) {
	var one sync.WaitGroup
	one.Go(f)
	one.Wait()
}

var errNotReturned = errors.New("the call has not returned")

// use runs fn under the name x, some times.
func use(t *testing.T, g *guard.Guard, times int, fn func(context.Context) error) {
	t.Helper()
	for range times {
		require.NoError(t, guard.Do(t.Context(), g.Name("x"), fn))
	}
}

func redlockOf(t *testing.T, nodes ...*faults) *guard.Guard {
	t.Helper()
	var stores []guard.Store
	for _, n := range nodes {
		stores = append(stores, n)
	}
	s, err := redlock.New(stores)
	require.NoError(t, err)
	return newGuard(t, s)
}

// awayFor20s freezes a node for 20 s.
func awayFor20s(n *faults) {
	n.mode.Store(frozen)
	time.AfterFunc(20*time.Second, func() { n.mode.Store(passes) })
}

// limitedCall makes one call with a limit, which is a Wait or a deadline.
type limitedCall func(t *testing.T, n guard.Name, limit time.Duration) callEnd

var limitedCalls = map[string]limitedCall{
	"Wait": func(t *testing.T, n guard.Name, limit time.Duration) callEnd { return <-startCall(t, n.Wait(limit)) },
	"deadline": func(t *testing.T, n guard.Name, limit time.Duration) callEnd {
		began := time.Now()
		return callEnd{doWithin(t.Context(), limit, n), time.Since(began)}
	},
}

func ranNow(t *testing.T, n guard.Name, period time.Duration) bool {
	t.Helper()
	ran, err := guard.OncePer(t.Context(), n, period, nothing)
	require.NoError(t, err)
	return ran
}

func unlock(t *testing.T, store guard.Inspector, name string) {
	t.Helper()
	holders, _, err := store.Inspect(t.Context(), name)
	require.NoError(t, err)
	require.Len(t, holders, 1)
	require.NoError(t, store.Break(t.Context(), name, holders[0].Token))
}

// noRecords hides the saved values of a store, so a Guard on it writes what older releases do.
type noRecords struct{ guard.Store }

// pickyRecords lets a test fail the requests for saved values, while leases keep working. So does a
// Redis that is out of memory. fail gets the number of the request, from 1.
type pickyRecords struct {
	*memstore.Store
	fail func(request int32, saves bool) error
	sent atomic.Int32
}

func (p *pickyRecords) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	if err := p.fail(p.sent.Add(1), false); err != nil {
		return guard.Saved{}, err
	}
	return p.Store.Load(ctx, l)
}

func (p *pickyRecords) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	if err := p.fail(p.sent.Add(1), true); err != nil {
		return guard.Version{}, err
	}
	return p.Store.Save(ctx, l, v)
}

// replicas are guards of a fleet on one store.
func replicas(t *testing.T, n int, store guard.Store) (gs []*guard.Guard) {
	t.Helper()
	for range n {
		gs = append(gs, newGuard(t, store))
	}
	return gs
}

// refusedError is what a store says of a request that never left it.
type refusedError struct{ error }

func (refusedError) Refused() bool   { return true }
func (e refusedError) Unwrap() error { return e.error }

// delayed returns a store that calls wait before each acquisition and renewal.
func delayed(wait func()) *faults {
	f := newFaults()
	f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
		sent := time.Now()
		wait()
		l, err := f.Store.Acquire(ctx, r)
		l.Until = guard.Until(sent, r.TTL)
		return l, err
	}
	f.renew = func(ctx context.Context, l guard.Lease) (guard.Lease, error) {
		sent := time.Now()
		wait()
		l, err := f.Store.Renew(ctx, l)
		l.Until = guard.Until(sent, l.TTL)
		return l, err
	}
	return f
}

// acrossLink returns a healthy store whose acquisitions and releases each take the time that trip returns.
func acrossLink(store guard.Store, trip func() time.Duration) *faults {
	travel := func(ctx context.Context) error {
		select {
		case <-time.After(trip()):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return &faults{
		Store: store,
		acquire: func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			if err := travel(ctx); err != nil {
				return guard.Lease{}, err
			}
			return store.Acquire(ctx, r)
		},
		release: func(ctx context.Context, l guard.Lease) error {
			if err := travel(ctx); err != nil {
				return err
			}
			return store.Release(ctx, l)
		},
	}
}

func always(d time.Duration) func() time.Duration { return func() time.Duration { return d } }

// redlockQueue refuses every request as a Redlock with a queue does, and never notifies.
type redlockQueue struct {
	guard.Store
	wake    <-chan struct{}
	lastTTL atomic.Int64
	asked   atomic.Int32
}

func (s *redlockQueue) Acquire(_ context.Context, r guard.Request) (guard.Lease, error) {
	s.asked.Add(1)
	s.lastTTL.Store(int64(r.TTL))
	return guard.Lease{}, &guard.HeldError{State: guard.State{Name: r.Name}, Wake: s.wake}
}

var errWork = errors.New("work failed")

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

// callEnd is how and when a call has ended.
type callEnd struct {
	err error
	at  time.Duration
}

// threeTries ends after threeTriesTake, since the Guard adds a millisecond to each pause.
var threeTries = retry.Constant(500 * time.Millisecond).Attempts(3)

const threeTriesTake = 1002 * time.Millisecond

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

func (e callEnd) is(t *testing.T, want error, after time.Duration) {
	t.Helper()
	assert.ErrorIs(t, e.err, want)
	assert.Equal(t, after, e.at)
}

func memoryStore(t *testing.T, asRedlock bool) guard.Store {
	t.Helper()
	if !asRedlock {
		return memstore.New()
	}
	store, err := redlock.New([]guard.Store{memstore.New(), memstore.New(), memstore.New()})
	require.NoError(t, err)
	return store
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

func lasting(d time.Duration) func(context.Context) error {
	return func(context.Context) error {
		time.Sleep(d)
		return nil
	}
}

// started runs call until it blocks, and returns where its result will be.
func started(call func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- call() }()
	synctest.Wait()
	return result
}

func shutdownWithin(t *testing.T, g *guard.Guard, d time.Duration) error {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	return g.Shutdown(ctx)
}

// poll is a store that cannot wake.
func poll(store *faults) {
	store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
		r.Queue = false
		return store.Store.Acquire(ctx, r)
	}
}

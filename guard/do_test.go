package guard_test

import (
	"context"
	"errors"
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// What Do returns, by what fn returned and what became of the lease.
func TestResultOfDo(t *testing.T) {
	gone := func(context.Context, guard.Lease) error { return &guard.LostError{Reason: guard.LostGone} }
	for _, tc := range []struct {
		name    string
		fn      error
		release func(ctx context.Context, l guard.Lease) error
		want    []error // all matched
		not     []error
		result  string // of the observers
	}{
		{name: "fine", result: ""},
		{name: "fn's error", fn: errWork, want: []error{errWork}, not: []error{guard.ErrLost}},
		{name: "release cannot be confirmed",
			release: func(context.Context, guard.Lease) error { return broken() }, result: "release_failed"},
		{name: "release cannot be confirmed after fn's error", fn: errWork, want: []error{errWork}, not: []error{guard.ErrUnavailable},
			release: func(context.Context, guard.Lease) error { return broken() }, result: "release_failed"},
		{name: "sole copy not ours before Until", release: gone, want: []error{guard.ErrLost}, result: "lost"},
		{name: "sole copy not ours before Until after fn's error", fn: errWork, release: gone,
			want: []error{errWork, guard.ErrLost}, result: "lost"},
		{name: "answer read after Until",
			release: func(ctx context.Context, l guard.Lease) error {
				time.Sleep(time.Until(l.Until))
				return gone(ctx, l)
			}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store, seen := newFaults(), &recorder{}
				store.release = tc.release
				g := newGuard(t, store, guard.TTL(time.Second), guard.Observe(seen))
				v, err := guard.Value(t.Context(), g.Name("a"), func(context.Context) (int, error) { return 7, tc.fn })
				assert.Equal(t, 7, v)
				if len(tc.want) == 0 {
					require.NoError(t, err)
				}
				for _, want := range tc.want {
					require.ErrorIs(t, err, want)
				}
				for _, not := range tc.not {
					require.NotErrorIs(t, err, not)
				}
				assert.Equal(t, tc.result, seen.last(t).ErrorType)
				require.NoError(t, g.Close(t.Context()))
			})
		})
	}
}

func TestAfterALossDoReturnsAtOnce(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.renew = func(ctx context.Context, _ guard.Lease) (guard.Lease, error) { return guard.Lease{}, hang(ctx) }
		store.release = func(ctx context.Context, _ guard.Lease) error { return hang(ctx) }
		g := newGuard(t, store, guard.TTL(time.Second))
		start := time.Now()
		err := guard.Do(t.Context(), g.Name("a"), func(ctx context.Context) error {
			<-ctx.Done()
			return errWork
		})
		assert.Equal(t, 990*time.Millisecond, time.Since(start))
		require.ErrorIs(t, err, guard.ErrLost)
		require.ErrorIs(t, err, errWork)
		require.NoError(t, g.Close(t.Context()), "Close waits for the release in the background")
	})
}

func TestBadInputIsRefusedBeforeAnyCommand(t *testing.T) {
	store := newFaults()
	g := newGuard(t, store)
	done, cancel := context.WithCancelCause(t.Context())
	cancel(errWork)
	long := make([]byte, 513)
	for i := range long {
		long[i] = 'x'
	}
	for _, tc := range []struct {
		name string
		ctx  context.Context
		n    guard.Name
		want []error
	}{
		{"zero name", t.Context(), guard.Name{}, []error{guard.ErrInvalid}},
		{"no part", t.Context(), g.Name(), []error{guard.ErrInvalid}},
		{"empty part", t.Context(), g.Name("a", ""), []error{guard.ErrInvalid}},
		{"too long", t.Context(), g.Name(string(long)), []error{guard.ErrInvalid}},
		{"too long together", t.Context(), g.Name(string(long[:256]), string(long[:256])), []error{guard.ErrInvalid}},
		{"ended context", done, g.Name("a"), []error{errWork, context.Canceled}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			ran := func(context.Context) error { t.Error("fn ran"); return nil }
			err := guard.Do(tc.ctx, tc.n, ran)
			for _, want := range tc.want {
				require.ErrorIs(t, err, want)
			}
			_, err = guard.Try(tc.ctx, tc.n, ran)
			require.ErrorIs(t, err, tc.want[0])
			_, err = guard.Acquire(tc.ctx, tc.n)
			require.ErrorIs(t, err, tc.want[0])
			_, err = guard.Value(tc.ctx, tc.n, func(context.Context) (int, error) { return 0, ran(nil) })
			require.ErrorIs(t, err, tc.want[0])
			assert.False(t, guard.Holds(tc.ctx, tc.n))
		})
	}
	require.ErrorIs(t, guard.Do(t.Context(), g.Name("a"), nil), guard.ErrInvalid)
	assert.Zero(t, store.acquires.Load())
	require.NoError(t, guard.Do(t.Context(), g.Name(string(long[:512])), nothing), "512 bytes are fine")
}

func TestPanicKeepsItsValueAndReleases(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store)
		boom := errors.New("boom")
		assert.PanicsWithValue(t, boom, func() {
			_ = guard.Do(t.Context(), g.Name("a"), func(context.Context) error { panic(boom) })
		})
		assert.True(t, free(t, store, "a"))
		assert.PanicsWithValue(t, boom, func() {
			_, _ = guard.Value(t.Context(), g.Name("a"), func(context.Context) (int, error) { panic(boom) })
		})
		assert.PanicsWithValue(t, boom, func() {
			_, _ = guard.Try(t.Context(), g.Name("a"), func(context.Context) error { panic(boom) })
		})
		assert.True(t, free(t, store, "a"))
	})
}

func TestGoexitReleasesAndEndsTheGoroutine(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store)
		done, returned := make(chan struct{}), false
		go func() {
			defer close(done)
			_ = guard.Do(t.Context(), g.Name("a"), func(context.Context) error {
				runtime.Goexit()
				return nil
			})
			returned = true
		}()
		<-done
		assert.False(t, returned)
		assert.True(t, free(t, store, "a"))
	})
}

type parcel struct{ id int }

func TestWrapKeepsTheSignatureAndLocksByInput(t *testing.T) {
	g := newGuard(t, newFaults())
	byID := func(p parcel) guard.Name { return g.Name("parcel", strconv.Itoa(p.id)) }
	ship := guard.Wrap(byID, func(ctx context.Context, p parcel) (string, error) {
		assert.True(t, guard.Holds(ctx, byID(p)))
		return "shipped " + strconv.Itoa(p.id), errWork
	})
	got, err := ship(t.Context(), parcel{7})
	assert.Equal(t, "shipped 7", got)
	assert.Equal(t, errWork, err)
}

func TestHoldsTellsApartWhoHasANameAlone(t *testing.T) {
	bubble(t, func(t *testing.T) {
		alone := newGuard(t, memstore.New())
		shared := alone.With(guard.Shared())
		for holder, want := range map[*guard.Guard]bool{alone: true, shared: false} {
			require.NoError(t, guard.Do(t.Context(), holder.Name("x"), func(ctx context.Context) error {
				assert.Equal(t, want, guard.Holds(ctx, alone.Name("x")))
				assert.True(t, guard.Holds(ctx, shared.Name("x")))
				return nil
			}))
		}
	})
}

func TestOneFlowTakingANameTwiceIsTold(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store)
		other := newGuard(t, store) // the same store
		require.NoError(t, guard.Do(t.Context(), g.Name("a"), func(ctx context.Context) error {
			assert.NoError(t, guard.Do(ctx, g.Name("b"), func(ctx context.Context) error {
				child, cancel := context.WithCancel(ctx)
				defer cancel()
				n := store.acquires.Load()
				assert.ErrorIs(t, guard.Do(child, g.Name("a"), nothing), guard.ErrNested)
				assert.ErrorIs(t, guard.Do(child, other.Name("a"), nothing), guard.ErrNested)
				assert.Equal(t, n, store.acquires.Load(), "before any command")
				assert.True(t, guard.Holds(ctx, g.Name("a")))
				assert.False(t, guard.Holds(ctx, g.Name("c")))
				return nil
			}))
			assert.ErrorIs(t, guard.Do(t.Context(), g.Name("a").Wait(time.Second), nothing), guard.ErrHeld, "another flow just waits")
			return nil
		}))
		h, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		require.NoError(t, h.Release())
		detached := context.WithoutCancel(h.Context())
		require.NoError(t, guard.Do(detached, g.Name("a"), nothing), "a hold that is over is not nested")
	})
}

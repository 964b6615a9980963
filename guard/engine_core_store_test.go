package guard_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/internal/optional"
	"github.com/holdfast-go/holdfast/retry"
)

// The cause of a context is no answer of the store. A call under a lost lock once asked
// without end.
func TestTheLossOfAnotherLockEndsACall(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		asked := 0
		f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			if r.Name == "outer" {
				return f.Store.Acquire(ctx, r)
			}
			if asked++; asked > 1000 {
				return guard.Lease{}, errors.New("the test has seen enough")
			}
			return guard.Lease{}, hang(ctx) // silent until ctx ends, then its cause: as package guard asks of a Store
		}
		f.renew = func(ctx context.Context, _ guard.Lease) (guard.Lease, error) { return guard.Lease{}, hang(ctx) }
		g := newGuard(t, f, guard.TTL(5*time.Second), guard.Wait(8*time.Second))
		_ = guard.Do(t.Context(), g.Name("outer"), func(ctx context.Context) error {
			err := guard.Do(ctx, g.Name("inner"), nothing)
			t.Logf("asked %d times; inner: %v", asked, err)
			return nil
		})
		if asked > 3 {
			t.Errorf("the store was asked %d times without a pause", asked)
		}
	})
}

// An errgroup cancels with its first error as the cause. A request that may have been
// granted is undone, whatever that error is.
func TestTheCauseOfACancelledCallIsNoAnswerOfTheStore(t *testing.T) {
	for name, cause := range map[string]error{
		"control": context.Canceled, "held": &guard.HeldError{Name: "other"}, "invalid": guard.ErrInvalid,
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				f := newFaults()
				f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
					if _, err := f.Store.Acquire(ctx, r); err != nil {
						return guard.Lease{}, err
					}
					return guard.Lease{}, hang(ctx) // granted, but the answer is lost
				}
				g := newGuard(t, f, guard.TTL(time.Hour))
				ctx, cancel := context.WithCancelCause(t.Context())
				time.AfterFunc(time.Second, func() { cancel(cause) })
				require.ErrorIs(t, guard.Do(ctx, g.Name("a"), nothing), cause)
				require.NoError(t, g.Close(t.Context())) // "It returns nil once nothing is left"
				if !free(t, f.Store, "a") {
					t.Error("the name stays taken for its TTL, and Close said that nothing is left")
				}
			})
		})
	}
}

// panicky is a store whose client panics in its next requests.
type panicky struct {
	guard.Store
	guard.Inspector
	guard.Saver

	recovers bool // The store recovers by itself, as those of this repository do.
	left     atomic.Int32
}

func (s *panicky) client() (err error) {
	if s.recovers {
		defer storekit.Recover("panic", &err)
	}
	if s.left.Add(-1) >= 0 {
		panic("a bug")
	}
	return nil
}

func (s *panicky) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	if err := s.client(); err != nil {
		return guard.Lease{}, err
	}
	return s.Store.Acquire(ctx, r)
}

func (s *panicky) Inspect(ctx context.Context, name string) (holders, queue []guard.State, err error) {
	if err := s.client(); err != nil {
		return nil, nil, err
	}
	return s.Inspector.Inspect(ctx, name)
}

func (s *panicky) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	if err := s.client(); err != nil {
		return guard.Version{}, err
	}
	return s.Saver.Save(ctx, l, v)
}

// A panic was a permanent error, so a single one left a fleet without this leader for good.
func TestAPanicOfTheClientEndsOnlyAWaitForALock(t *testing.T) {
	for _, recovers := range []bool{false, true} {
		bubble(t, func(t *testing.T) {
			data := memstore.New()
			store := &panicky{Store: data, recovers: recovers}
			store.Inspector, _ = guard.As[guard.Inspector](data)
			store.Saver, _ = guard.As[guard.Saver](data)
			n := newGuard(t, store).Name("x")

			store.left.Store(1)
			err := guard.Do(t.Context(), n, nothing)
			require.ErrorIs(t, err, guard.ErrUnavailable)
			assert.EqualError(t, err, map[bool]string{false: "guard: store unavailable: panic: a bug", true: "panic: a bug"}[recovers])
			assert.False(t, retry.IsPermanent(err))

			store.left.Store(3)
			require.NoError(t, guard.Lead(t.Context(), n, func(ctx context.Context) error {
				store.left.Store(3)
				return guard.Save(ctx, n, guard.MaxTTL, "progress")
			}))

			store.left.Store(1000) // That outlasts the patience of a single read.
			for _, err := range guard.WatchHolder(t.Context(), n) {
				require.NoError(t, err)
				break
			}
			assert.Negative(t, store.left.Load())
		})
	}
}

// A panic below the Guard costs one call. It once left a line that nobody asked for.
func TestAPanicOfTheStoreCostsOneCall(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		var panics atomic.Int32
		fail := func() {
			if panics.Add(-1) >= 0 {
				panic("a bug")
			}
		}
		store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			l, err := store.Store.Acquire(ctx, r)
			fail()
			return l, err
		}
		store.release = func(ctx context.Context, l guard.Lease) error { fail(); return store.Store.Release(ctx, l) }
		store.renew = func(ctx context.Context, l guard.Lease) (guard.Lease, error) {
			fail()
			return store.Store.Renew(ctx, l)
		}
		g := newGuard(t, store, guard.TTL(time.Second))

		panics.Store(1)
		err := guard.Do(t.Context(), g.Name("a"), nothing)
		require.ErrorIs(t, err, guard.ErrUnavailable)
		assert.ErrorContains(t, err, "a bug")
		require.NoError(t, guard.Do(t.Context(), g.Name("a"), func(ctx context.Context) error {
			panics.Store(1)
			time.Sleep(3 * time.Second)
			assert.Negative(t, panics.Load(), "a renewal panicked")
			panics.Store(1) // and the release will
			return ctx.Err()
		}))
		require.NoError(t, g.Close(t.Context()))
		assert.True(t, free(t, store.Store, "a"))
	})
}

// advising names a cause of silence, as pgstore does.
type advising struct {
	guard.Store

	advice string
}

func (s advising) SilenceAdvice() string { return s.advice }

func TestALossAfterSilenceHasTheAdviceOfTheStoreOrOfItsNodes(t *testing.T) {
	silent := func(advice string) guard.Store {
		f := newFaults()
		f.renew = func(ctx context.Context, _ guard.Lease) (guard.Lease, error) { return guard.Lease{}, hang(ctx) }
		return advising{f, advice}
	}
	bubble(t, func(t *testing.T) {
		loss := func(store guard.Store) error { return guard.Do(t.Context(), newGuard(t, store).Name("a"), untilDone) }
		require.ErrorContains(t, loss(silent("the pool is full")), "a renewal got no answer (the pool is full)")

		err := loss(silent(""))
		require.ErrorIs(t, err, guard.ErrLost)
		assert.NotContains(t, err.Error(), "()")

		quorum, err := redlock.New([]guard.Store{silent(""), silent("the pool is full"), silent("")})
		require.NoError(t, err)
		adviser, _ := guard.As[optional.SilenceAdviser](quorum)
		assert.Equal(t, "the pool is full", adviser.SilenceAdvice())
	})
}

// failingOver counts its failovers, as the SQL stores do.
type failingOver struct {
	guard.Store

	failovers *atomic.Int32
}

func (s failingOver) Failovers() int { return int(s.failovers.Load()) }

func TestAllLeasesAreRenewedOnceSoonAfterAFailover(t *testing.T) {
	for name, wrap := range map[string]func(guard.Store) (guard.Store, error){
		"alone": func(s guard.Store) (guard.Store, error) { return s, nil },
		"in a Redlock": func(s guard.Store) (guard.Store, error) {
			return redlock.New([]guard.Store{newFaults(), s, newFaults()})
		},
	} {
		bubble(t, func(t *testing.T) {
			var failovers atomic.Int32
			store, err := wrap(failingOver{newFaults(), &failovers})
			require.NoError(t, err)
			g := newGuard(t, store)
			ends := map[*guard.Lock]time.Time{}
			for _, key := range []string{"a", "b"} {
				l, err := guard.Acquire(t.Context(), g.Name(key))
				require.NoError(t, err)
				defer l.Release()
				ends[l] = l.Until()
			}
			requireRenewed := func(want bool) {
				for l, end := range ends {
					require.Equal(t, want, l.Until().After(end), name)
					ends[l] = l.Until()
				}
			}
			time.Sleep(2 * time.Second)
			requireRenewed(false)
			failovers.Add(1)
			time.Sleep(300 * time.Millisecond)
			requireRenewed(true)
			time.Sleep(5 * time.Second)
			requireRenewed(false)
		})
	}
}

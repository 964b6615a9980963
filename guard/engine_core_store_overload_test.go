package guard_test

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// busyStore serves one acquisition or renewal at a time, in the order of arrival.
func busyStore(each time.Duration) *faults {
	var mu sync.Mutex
	var idleAt time.Time
	serve := func() {
		mu.Lock()
		wait := max(time.Until(idleAt), 0) + each
		idleAt = time.Now().Add(wait)
		mu.Unlock()
		time.Sleep(wait)
	}
	return delayed(serve)
}

// holdings is a set of locks that are released when the test ends.
type holdings struct {
	guard *guard.Guard
	names atomic.Int32
	mu    sync.Mutex
	locks []*guard.Lock
}

func newHoldings(t *testing.T, store guard.Store) *holdings {
	h := &holdings{guard: newGuard(t, store, guard.TTL(10*time.Second), guard.Wait(5*time.Second))}
	t.Cleanup(func() {
		h.release()
		assert.NoError(t, h.guard.Close(context.Background()))
	})
	return h
}

func (h *holdings) add(class string) error {
	l, err := guard.Acquire(context.Background(), h.guard.Name(class, strconv.Itoa(int(h.names.Add(1)))))
	if err == nil {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.locks = append(h.locks, l)
	}
	return err
}

func (h *holdings) lost(class string) (n int) {
	for _, l := range h.locks {
		if l.Context().Err() != nil && strings.HasPrefix(l.String(), class) {
			n++
		}
	}
	return n
}

func (h *holdings) release() {
	for _, l := range h.locks {
		l.Release()
	}
}

func TestAStorePastItsCapacityRefusesNewLocksAndKeepsHeldOnes(t *testing.T) {
	tier.SlowUnderRace(t)
	for _, perSecond := range []int{50, 200} {
		t.Run(strconv.Itoa(perSecond), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				h := newHoldings(t, busyStore(time.Second/time.Duration(perSecond)))
				var callers sync.WaitGroup
				for range perSecond / 2 {
					callers.Go(func() {
						for began := time.Now(); time.Since(began) < 30*time.Second; {
							if err := h.add("x"); err != nil {
								assert.ErrorIs(t, err, guard.ErrUnavailable)
							}
						}
					})
				}
				callers.Wait()
				assert.Zero(t, h.lost("x"))
				assert.Greater(t, len(h.locks), 3*perSecond, "the capacity is used")
				_, err := guard.Try(t.Context(), h.guard.Name("more"), nothing)
				require.ErrorIs(t, err, guard.ErrUnavailable)
				require.ErrorContains(t, err, "overloaded")

				time.AfterFunc(time.Second, h.release)
				assert.NoError(t, guard.Do(t.Context(), h.guard.With(guard.Wait(10*time.Second)).Name("more"), nothing), "a waiting call enters once there is room")
			})
		})
	}
}

func TestADistantStoreIsNotTakenForAnOverloadedOne(t *testing.T) {
	bubble(t, func(t *testing.T) {
		h := newHoldings(t, delayed(func() { time.Sleep(2 * time.Second) }))
		h.guard = h.guard.With(guard.Wait(2*time.Second + time.Millisecond))
		var callers sync.WaitGroup
		for range 400 {
			callers.Go(func() { assert.NoError(t, h.add("x")) })
			time.Sleep(50 * time.Millisecond)
		}
		callers.Wait()
		assert.Zero(t, h.lost("x"))
	})
}

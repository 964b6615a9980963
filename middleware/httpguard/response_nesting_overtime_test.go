package httpguard_test

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// These tests give a route guard.RunToCompletion.

var minuteOfOvertime = guard.RunToCompletion(time.Minute)

// silentFor returns a handler that writes nothing, and returns after d or with its context.
func silentFor(d time.Duration) http.Handler {
	return http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-time.After(d):
		case <-r.Context().Done():
		}
	})
}

func paymentWithin(t *testing.T, d time.Duration) *http.Request {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return payment().WithContext(ctx)
}

func TestTheMiddlewaresOutsideGoByWhetherTheHandlerHasFinishedInItsOvertime(t *testing.T) {
	const (
		track      = "Track"
		lock       = "New"
		idempotent = "Idempotent"
	)
	user := httpguard.Header("User")
	for name, outside := range map[string][]string{
		"Idempotent":                {idempotent},
		"another lock":              {lock},
		"Track":                     {track},
		"a lock around Idempotent":  {track, lock, idempotent},
		"a lock inside Idempotent":  {track, idempotent, lock},
		"two locks without options": {lock, lock},
	} {
		for takes, want := range map[time.Duration]int{time.Minute: http.StatusOK, time.Hour: http.StatusInternalServerError} {
			t.Run(name+"/"+takes.String(), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					g := inMemory(t)
					h := httpguard.New(g.Class("order", minuteOfOvertime), user)(silentFor(takes))
					for i, kind := range slices.Backward(outside) {
						switch class := g.Class("outer" + strconv.Itoa(i)); kind {
						case track:
							h = httpguard.Track(class)(h)
						case lock:
							h = httpguard.New(class, user)(h)
						case idempotent:
							h = httpguard.Idempotent(class, user, time.Hour)(h)
						}
					}
					answers(t, h, paymentWithin(t, time.Second), want)
					answers(t, h, paymentWithin(t, time.Second), want) // Idempotent has stored the same.
				})
			})
		}
	}
}

// slowToRelease is a store whose releases take 200 ms.
type slowToRelease struct{ *memstore.Store }

func (s slowToRelease) Release(ctx context.Context, l guard.Lease) error {
	time.Sleep(200 * time.Millisecond)
	return s.Store.Release(ctx, l)
}

// Without the option the outcome stays unknown, since a middleware between the two may have met that deadline.
func TestADeadlineDuringTheReleaseLeavesASilentHandlerFinishedOnlyWithOvertime(t *testing.T) {
	for overtime, want := range map[time.Duration]int{time.Minute: http.StatusOK, 0: http.StatusInternalServerError} {
		t.Run(overtime.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				orders, err := guard.New(slowToRelease{memstore.New()}, guard.RunToCompletion(overtime))
				require.NoError(t, err)
				user := httpguard.Header("User")
				h := httpguard.Idempotent(inMemory(t), user, time.Hour)(httpguard.New(orders, user)(silentFor(0)))
				answers(t, h, paymentWithin(t, 100*time.Millisecond), want)
				answers(t, h, payment(), want)
			})
		})
	}
}

func TestWithOvertimeOnTheInnerOfTwoLocksBothWaitsEndWithTheRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, user := inMemory(t), httpguard.Header("User")
		orders := g.Class("order", minuteOfOvertime)
		holder, err := guard.Acquire(t.Context(), orders.Name("ann"))
		require.NoError(t, err)
		defer holder.Release()
		began := time.Now()
		h := httpguard.New(g.Class("account"), user)(httpguard.New(orders, user)(unreached(t)))
		answers(t, h, paymentWithin(t, time.Second), http.StatusConflict)
		assert.Less(t, time.Since(began), time.Second)
	})
}

func TestATimeoutHandlerAnswersInTimeWhileTheHandlerFinishesUnderItsLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		orders, finished := inMemory(t, minuteOfOvertime), make(chan bool)
		pay := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			time.Sleep(10 * time.Second)
			finished <- r.Context().Err() == nil && guard.Holds(r.Context(), orders.Name("ann"))
		})
		began := time.Now()
		locked := httpguard.New(orders, httpguard.Header("User"))(pay)
		answers(t, http.TimeoutHandler(locked, time.Second, ""), payment(), http.StatusServiceUnavailable)
		assert.Equal(t, time.Second, time.Since(began))
		assert.True(t, <-finished)
	})
}

func TestIdempotentAloneKeepsTheDeadlineInSpiteOfRunToCompletion(t *testing.T) {
	withService(t, 1, func(t *testing.T, s *service) {
		h, _ := s.replica(takes(10*time.Second), minuteOfOvertime)
		answers(t, h, paymentWithin(t, time.Second), http.StatusGatewayTimeout)
	})
}

// Idempotent stores the outcome through context.WithoutCancel, which the loss must not get through.
func TestIdempotentStoresItsOutcomeAfterALockAroundItWasLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, user := memstore.New(), httpguard.Header("User")
		g, err := guard.New(store, minuteOfOvertime)
		require.NoError(t, err)
		once := httpguard.Idempotent(g, user, time.Hour)(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			assert.NoError(t, store.Lose(g.Name("ann")))
			synctest.Wait()
			w.WriteHeader(http.StatusNoContent)
		}))
		answers(t, httpguard.New(g, user)(once), paymentWithin(t, time.Second), http.StatusInternalServerError)
		answers(t, once, payment(), http.StatusNoContent)
	})
}

// unreadableStore is a store that never answers a read of a saved value.
type unreadableStore struct{ *memstore.Store }

func (unreadableStore) Load(ctx context.Context, _ guard.Lease) (guard.Saved, error) {
	<-ctx.Done()
	return guard.Saved{}, ctx.Err()
}

func TestFreeKeyGetsNoOvertime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, err := guard.New(unreadableStore{memstore.New()}, minuteOfOvertime)
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		_, err = httpguard.FreeKey(ctx, g, "k", "ann")
		require.ErrorIs(t, err, context.DeadlineExceeded)
		assert.Equal(t, time.Second, time.Since(began))
	})
}

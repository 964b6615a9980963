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

// createdAfter is silentFor, but answers 201 if its context is still alive.
func createdAfter(d time.Duration) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		silentFor(d).ServeHTTP(w, r)
		if r.Context().Err() == nil {
			w.WriteHeader(http.StatusCreated)
		}
	})
}

func TestTheMiddlewaresOutsideKeepTheAnswerOfAHandlerThatHasFinishedInItsOvertime(t *testing.T) {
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
		for takes, want := range map[time.Duration]int{time.Minute: http.StatusCreated, time.Hour: http.StatusInternalServerError} {
			t.Run(name+"/"+takes.String(), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					g := inMemory(t)
					h := httpguard.New(g.Class("order", minuteOfOvertime), user)(createdAfter(takes))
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

// The middleware commits after the handler, and returns without an answer if its context has ended.
func TestAMiddlewareThatGivesUpInSilenceAfterAFinishedHandlerIsNoSuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, user, committed := inMemory(t), httpguard.Header("User"), false
		locked := httpguard.New(g.Class("order", minuteOfOvertime), user)(silentFor(2 * time.Second))
		h := httpguard.Idempotent(g, user, time.Hour)(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			locked.ServeHTTP(w, r)
			committed = r.Context().Err() == nil
		}))
		answers(t, h, paymentWithin(t, time.Second), http.StatusInternalServerError)
		answers(t, h, payment(), http.StatusInternalServerError)
		assert.False(t, committed)
	})
}

func TestASilentHandlerHasSucceededIfOnlyItsClientHasLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, user := inMemory(t), httpguard.Header("User")
		h := httpguard.New(g.Class("account"), user)(httpguard.Idempotent(g, user, time.Hour)(
			httpguard.New(g.Class("order"), user)(silentFor(2 * time.Second))))
		answers(t, h, payment().WithContext(hangingUpAfter(t, time.Second)), http.StatusOK)
		answers(t, h, payment(), http.StatusOK)
	})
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

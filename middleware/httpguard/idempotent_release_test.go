package httpguard_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

const releaseTime = 100 * time.Millisecond

// slowToRelease is a store on which only a release takes time.
type slowToRelease struct{ *memstore.Store }

func (s slowToRelease) Release(ctx context.Context, l guard.Lease) error {
	time.Sleep(releaseTime)
	return s.Store.Release(ctx, l)
}

// slowRoute is a route whose store is slow to release.
type slowRoute struct {
	http.Handler
	locks *guard.Guard
	store *memstore.Store
}

// withSlowRelease runs f in virtual time.
func withSlowRelease(t *testing.T, handler http.HandlerFunc, f func(t *testing.T, route slowRoute)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		locks, err := guard.New(slowToRelease{store})
		require.NoError(t, err)
		f(t, slowRoute{httpguard.Idempotent(locks, httpguard.Header("User"), time.Hour)(handler), locks, store})
		require.NoError(t, locks.Close(t.Context()))
	})
}

// lockedKey returns the name of the key whose lock is held, or "".
func lockedKey(t *testing.T, store *memstore.Store) (name string) {
	t.Helper()
	require.NoError(t, store.List(t.Context(), func(s guard.State) bool {
		if strings.HasPrefix(s.Name, "idempotency/") {
			name = s.Name
		}
		return true
	}))
	return name
}

func TestAStoredAnswerIsSentAndRepeatedBeforeTheRelease(t *testing.T) {
	large := func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(make([]byte, 60<<10)) }
	for repeated, handler := range map[int]http.HandlerFunc{http.StatusOK: ok, http.StatusGone: large} {
		withSlowRelease(t, handler, func(t *testing.T, route slowRoute) {
			began := time.Now()
			answers(t, route, payment(), http.StatusOK)
			answers(t, route, payment(), repeated)
			assert.Zero(t, time.Since(began))
			assert.NotEmpty(t, lockedKey(t, route.store))
			time.Sleep(2 * releaseTime)
			assert.Empty(t, lockedKey(t, route.store))
		})
	}
}

// The client, or an operator, goes on to take the key's lock.
func TestAFreedKeyAndAnUnknownOutcomeWaitForTheRelease(t *testing.T) {
	for status, handler := range map[int]http.HandlerFunc{
		http.StatusTemporaryRedirect:   func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTemporaryRedirect) },
		http.StatusInternalServerError: func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
	} {
		withSlowRelease(t, handler, func(t *testing.T, route slowRoute) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			answers(t, route, payment().WithContext(ctx), status)
			assert.Empty(t, lockedKey(t, route.store))
		})
	}
}

func TestFreeKeyWaitsForTheReleaseThatFollowsAResponse(t *testing.T) {
	withSlowRelease(t, ok, func(t *testing.T, route slowRoute) {
		other, err := guard.New(route.store)
		require.NoError(t, err)
		for _, locks := range []*guard.Guard{other, route.locks} {
			assert.Empty(t, answers(t, route, payment(), http.StatusOK).Header().Get("Idempotent-Replayed"))
			found, err := httpguard.FreeKey(t.Context(), locks, "k", "ann")
			require.NoError(t, err)
			assert.True(t, found)
		}
	})
}

func TestFreeKeyDoesNotWaitForARunningHandler(t *testing.T) {
	withSlowRelease(t, takes(time.Second), func(t *testing.T, route slowRoute) {
		go answers(t, route, payment(), http.StatusOK)
		synctest.Wait()
		_, err := httpguard.FreeKey(t.Context(), route.locks, "k", "ann")
		require.ErrorIs(t, err, guard.ErrHeld)
		time.Sleep(2 * time.Second)
		assert.Equal(t, "true", answers(t, route, payment(), http.StatusOK).Header().Get("Idempotent-Replayed"))
	})
}

func TestShutdownAndCloseWaitForTheReleaseThatFollowsAResponse(t *testing.T) {
	for _, stop := range []func(*guard.Guard, context.Context) error{(*guard.Guard).Shutdown, (*guard.Guard).Close} {
		withSlowRelease(t, ok, func(t *testing.T, route slowRoute) {
			answers(t, route, payment(), http.StatusOK)
			require.NoError(t, stop(route.locks, t.Context()))
			assert.Empty(t, lockedKey(t, route.store))
		})
	}
}

func TestALateReleaseThatFindsTheLeaseGoneDoesNotInterruptTheWorkAround(t *testing.T) {
	withSlowRelease(t, ok, func(t *testing.T, route slowRoute) {
		require.NoError(t, guard.Do(t.Context(), route.locks.Name("outer"), func(ctx context.Context) error {
			answers(t, route, payment().WithContext(ctx), http.StatusOK)
			require.NoError(t, route.store.Lose(route.locks.Name(strings.Split(lockedKey(t, route.store), "/")...)))
			time.Sleep(2 * releaseTime)
			assert.Equal(t, guard.Failed, guard.Classify(ctx, assert.AnError))
			return nil
		}))
	})
}

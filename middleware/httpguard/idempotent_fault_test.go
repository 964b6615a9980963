package httpguard_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

func TestIdempotentCancelsForADeadlineOrALostOuterLockButNotForAHangUp(t *testing.T) {
	for _, tc := range []struct {
		cause   error
		timeout time.Duration
		want    int
	}{{nil, time.Hour, 200}, {nil, 2 * time.Second, 504}, {guard.ErrLost, time.Hour, 504}} {
		withService(t, 1, func(t *testing.T, s *service) {
			h, _ := s.replica(takes(time.Minute))
			ctx, stop := context.WithTimeout(t.Context(), tc.timeout)
			defer stop()
			ctx, cancel := context.WithCancelCause(ctx)
			time.AfterFunc(time.Second, func() { cancel(tc.cause) })
			answers(t, h, payment().WithContext(ctx), tc.want)
			answers(t, h, payment(), tc.want)
		})
	}
}

func TestIdempotentDoesNotRunAgainAfterAPanic(t *testing.T) {
	withService(t, 1, func(t *testing.T, s *service) {
		h, _ := s.replica(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Location", "/receipt")
			ok(w, r)
			panic("bug")
		})
		w, panicked := serve(h, payment())
		assert.Equal(t, "bug", panicked)
		assert.Empty(t, w.Header())
		assert.Zero(t, w.Body.Len())
		assert.Equal(t, "lost", problemIn(t, answers(t, h, payment(), 500)).Code)
	})
}

// To the other replicas, one that stays cut off has crashed.
func TestIdempotentDoesNotRunAgainWhenTheFirstReplicaIsCutOff(t *testing.T) {
	for outage, finally := range map[time.Duration]int{110 * time.Second: 200, 10 * time.Minute: 500} {
		withService(t, 1, func(t *testing.T, s *service) {
			first, k := s.replica(takes(time.Minute))
			other, _ := s.replica(ok)
			go func() {
				began := time.Now()
				answers(t, first, payment(), 200)
				assert.Equal(t, 62*time.Second, time.Since(began).Round(time.Second))
			}()
			time.Sleep(time.Second)
			k.cut.Store(true)
			time.AfterFunc(outage, func() { k.cut.Store(false) })
			assert.NotEmpty(t, answers(t, other, payment(), 409).Header().Get("Retry-After"))
			time.Sleep(30 * time.Second)
			assert.Equal(t, "lost", problemIn(t, answers(t, other, payment(), 500)).Code)
			time.Sleep(outage)
			answers(t, other, payment(), finally)
		})
	}
}

func TestIdempotentLeavesTheKeyUsableAfterAnOutageBeforeTheHandler(t *testing.T) {
	for _, atSave := range []bool{false, true} {
		for _, ttl := range []time.Duration{time.Second, time.Minute} {
			withService(t, 1, func(t *testing.T, s *service) {
				h, k := s.replica(ok, guard.TTL(ttl))
				k.cut.Store(!atSave)
				k.cutAtSave.Store(atSave)
				answers(t, h, payment(), 503)
				assert.Zero(t, s.runs.Load())
				k.cut.Store(false)
				time.Sleep(time.Second)
				answers(t, h, payment(), 200)
			})
		}
	}
}

func TestIdempotentDoesNotOverwriteALaterUseOfAnExpiredKey(t *testing.T) {
	withService(t, 2, func(t *testing.T, s *service) {
		slow, _ := s.replica(takes(90*time.Minute), guard.MaxHold(time.Second))
		other, _ := s.replica(http.NotFound)
		go answers(t, slow, payment(), 200)
		time.Sleep(80 * time.Minute)
		answers(t, other, payment(), 404)
		time.Sleep(20 * time.Minute)
		answers(t, other, payment(), 404)
	})
}

func TestIdempotentFreesTheKeyIfAnInnerLockRefusesButNotIfTheHandlerHasBegun(t *testing.T) {
	withService(t, 2, func(t *testing.T, s *service) {
		l := newLocks(t)
		h, _ := s.replica(httpguard.New(l.class, key([]string{"42"}, nil))(http.HandlerFunc(ok)).ServeHTTP)
		leave := l.rival(t, time.Minute)
		answers(t, h, payment(), 409)
		leave()
		answers(t, h, payment(), 200)
	})
	withService(t, 1, func(t *testing.T, s *service) {
		h, _ := s.replica(func(w http.ResponseWriter, r *http.Request) { httpguard.Error(w, r, guard.ErrHeld) })
		answers(t, h, payment(), 500)
		answers(t, h, payment(), 500)
	})
}

// The manual states this limit. A replica that is cut off for long looks like one that has crashed.
func TestOnlyALongOutageUsesUpTheKeyOfARequestThatWaitedForAnInnerLock(t *testing.T) {
	for outage, want := range map[time.Duration]struct{ status, runs int }{
		50 * time.Second: {http.StatusOK, 1},
		2 * time.Minute:  {http.StatusInternalServerError, 0},
	} {
		withService(t, want.runs, func(t *testing.T, s *service) {
			user, k := httpguard.Header("User"), &link{Store: s.store}
			locks, err := guard.New(k)
			require.NoError(t, err)
			handler := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { s.runs.Add(1) })
			route := httpguard.Idempotent(locks, user, time.Hour)(httpguard.New(locks, user)(handler))

			other, err := guard.New(s.store)
			require.NoError(t, err)
			held, err := guard.Acquire(t.Context(), other.Name("ann"))
			require.NoError(t, err)

			time.AfterFunc(time.Second, func() { k.cut.Store(true) })
			time.AfterFunc(outage, func() { k.cut.Store(false) })
			route.ServeHTTP(httptest.NewRecorder(), payment())
			require.NoError(t, held.Release())

			time.Sleep(outage + time.Minute)
			answers(t, route, payment(), want.status)
		})
	}
}

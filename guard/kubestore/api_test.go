package kubestore_test

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/kubestore"
)

func TestNewRefusesBadArguments(t *testing.T) {
	for _, args := range [][2]string{
		{"", "a"}, {"mock.invalid:6443", "a"}, {"https://me:secret@mock.invalid", "a"}, {"https://mock.invalid?secret", "a"},
		{"https://mock.invalid", ""}, {"https://mock.invalid", "a/b"},
	} {
		_, err := kubestore.New(&http.Client{Transport: &mock{}}, args[0], args[1])
		require.ErrorIs(t, err, guard.ErrInvalid, args)
		assert.NotContains(t, err.Error(), "secret")
	}
	_, err := kubestore.New(nil, "https://mock.invalid", "a")
	assert.ErrorIs(t, err, guard.ErrInvalid)
}

func TestThrottledRequestIsRepeatedAfterRetryAfter(t *testing.T) {
	for header, want := range map[string]time.Duration{
		"1": time.Second, "2": 2 * time.Second, "8": 2 * time.Second, "": time.Second, "-1": time.Second,
	} {
		withMock(t, func(m *mock) {
			puts, start := 0, time.Now()
			m.intercept = func(w http.ResponseWriter, r *http.Request) bool {
				if r.Method != http.MethodPut {
					return false
				}
				puts++
				w.Header().Set("Retry-After", header)
				return puts == 1 && answer(w, http.StatusTooManyRequests, "slow down")
			}
			l := m.acquire(m.store(), "a")
			assert.Equal(m, want, time.Since(start))
			assert.Equal(m, guard.Until(start, l.TTL), l.Until)
		})
	}
}

// The pause after one 429 used to outlast the lease.
func TestOneThrottledRequestCostsNoLock(t *testing.T) {
	for _, method := range []string{http.MethodGet, http.MethodPut} {
		withMock(t, func(m *mock) {
			var throttlesNext atomic.Bool
			m.intercept = func(w http.ResponseWriter, r *http.Request) bool {
				if r.Method != method || !throttlesNext.Swap(false) {
					return false
				}
				w.Header().Set("Retry-After", "32")
				return answer(w, http.StatusTooManyRequests, "slow down")
			}
			locks, err := guard.New(m.store(), guard.TTL(15*time.Second))
			require.NoError(m, err)
			lock, err := guard.Acquire(m.Context(), locks.Name("controller"))
			require.NoError(m, err)
			synctest.Wait() // A sweep follows.

			throttlesNext.Store(true)
			time.Sleep(time.Minute)
			assert.False(m, throttlesNext.Load(), "no %s was throttled", method)
			assert.NoError(m, context.Cause(lock.Context()), method)
			assert.NoError(m, lock.Release(), method)
		})
	}
}

func TestAWaitThatEndsInALongOverloadReportsThe429(t *testing.T) {
	withMock(t, func(m *mock) {
		requests := 0
		m.intercept = func(w http.ResponseWriter, _ *http.Request) bool {
			requests++
			w.Header().Set("Retry-After", "32")
			return answer(w, http.StatusTooManyRequests, "")
		}
		locks, err := guard.New(m.store())
		require.NoError(m, err)
		_, err = guard.Acquire(m.Context(), locks.Name("controller").Wait(7*time.Second))
		assert.ErrorIs(m, err, guard.ErrUnavailable)
		assert.ErrorContains(m, err, "429")
		m.mu.Lock()
		assert.Equal(m, 4, requests, "one in 2 s")
		m.mu.Unlock()
		time.Sleep(time.Minute) // The last request has to end inside the bubble.
	})
}

func TestThrottledListsPauseListsButNotRenewals(t *testing.T) {
	withMock(t, func(m *mock) {
		s, lists, start := m.store(), 0, time.Now()
		l := m.acquire(s, "a")
		m.intercept = func(w http.ResponseWriter, r *http.Request) bool {
			if !isCollection(r) {
				return false
			}
			lists++
			w.Header().Set("Retry-After", "30")
			return answer(w, http.StatusTooManyRequests, "")
		}
		for range 3 {
			err := s.List(m.Context(), nil)
			assert.ErrorIs(m, err, guard.ErrUnavailable)
			assert.ErrorContains(m, err, "429")
		}
		_, err := s.Renew(m.Context(), l)
		require.NoError(m, err)
		assert.Zero(m, time.Since(start))
		assert.Equal(m, 1, lists)
	})
}

func TestListGoesOnAfterItsSnapshotHasExpired(t *testing.T) {
	withMock(t, func(m *mock) {
		m.acquire(m.store(), "a")
		m.intercept = func(w http.ResponseWriter, r *http.Request) bool {
			switch r.URL.Query().Get("continue") {
			case "":
				return answer(w, http.StatusOK, `{"metadata": {"continue": "old"}}`)
			case "old":
				return answer(w, http.StatusGone, `{"metadata": {"continue": "new"}}`)
			}
			return answer(w, http.StatusOK, `{"items": [`+m.lease+`]}`)
		}
		var names []string
		require.NoError(m, m.store().List(m.Context(), func(s guard.State) bool { names = append(names, s.Name); return true }))
		assert.Equal(m, []string{"jobs/Report"}, names)
	})
}

func permanent(err error) bool {
	var p interface{ Permanent() bool }
	return errors.As(err, &p) && p.Permanent()
}

func TestRefusalIsPermanentOnlyIfTheRequestNeverWorked(t *testing.T) {
	for code, want := range map[int]bool{400: true, 401: true, 403: true, 404: true, 422: true, 500: false, 503: false} {
		withMock(t, func(m *mock) {
			leader := m.store()
			l := m.acquire(leader, "a")
			m.intercept = func(w http.ResponseWriter, _ *http.Request) bool { return answer(w, code, "") }
			_, err := m.try(m.store(), "b")
			require.Error(m, err)
			assert.Equal(m, want, permanent(err), err)
			_, err = leader.Renew(m.Context(), l)
			assert.ErrorIs(m, err, guard.ErrUnavailable)
			assert.False(m, permanent(err), err)
		})
	}
}

func TestStandbyOutlastsAnAuthenticationFailureOfItsFirstWrite(t *testing.T) {
	withMock(t, func(m *mock) {
		m.acquire(m.store(), "a")
		time.Sleep(time.Minute)
		m.intercept = func(w http.ResponseWriter, r *http.Request) bool {
			return r.Method == http.MethodPut && answer(w, http.StatusUnauthorized, "")
		}
		_, err := m.try(m.store(), "b")
		assert.ErrorIs(m, err, guard.ErrUnavailable)
		assert.False(m, permanent(err))
	})
}

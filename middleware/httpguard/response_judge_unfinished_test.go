package httpguard_test

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// givesUp is a handler that returns in silence when its context ends.
func givesUp(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Location", "/receipt")
	<-r.Context().Done()
}

func TestATimedOutRequestIsUnknownUntilItsKeyIsFreed(t *testing.T) {
	withService(t, 2, func(t *testing.T, s *service) {
		slow, _ := s.replica(givesUp)
		other, _ := s.replica(ok)
		operator, err := guard.New(s.store)
		require.NoError(t, err)
		time.AfterFunc(time.Second, func() {
			_, err := httpguard.FreeKey(t.Context(), operator, "k", "ann")
			assert.ErrorIs(t, err, guard.ErrHeld)
		})
		answers(t, http.TimeoutHandler(slow, 10*time.Second, ""), payment(), 503)
		time.Sleep(time.Second)
		assert.Equal(t, "lost", problemIn(t, answers(t, other, payment(), 500)).Code)

		found, err := httpguard.FreeKey(t.Context(), operator, "k", "bob")
		require.NoError(t, err)
		assert.False(t, found)
		answers(t, other, payment(), 500)

		found, err = httpguard.FreeKey(t.Context(), operator, `"k"`, "ann")
		require.NoError(t, err)
		assert.True(t, found)
		answers(t, other, payment(), 200)
	})
}

func TestFreeKeyRefusesBadArguments(t *testing.T) {
	g := inMemory(t)
	for _, tc := range []struct {
		locks  *guard.Guard
		key    string
		caller []string
	}{{nil, "k", []string{"ann"}}, {g, "", []string{"ann"}}, {g, "a,b", []string{"ann"}}, {g, "k", nil}, {g, "k", []string{""}}} {
		_, err := httpguard.FreeKey(t.Context(), tc.locks, tc.key, tc.caller...)
		require.ErrorIs(t, err, guard.ErrInvalid, "%+v", tc)
	}
}

func TestASilentHandlerThatWasCutShortIsNoSuccess(t *testing.T) {
	withService(t, 1, func(t *testing.T, s *service) {
		once, _ := s.replica(givesUp)
		locked := httpguard.New(inMemory(t), httpguard.Header("User"))(http.HandlerFunc(givesUp))
		for _, h := range []http.Handler{once, locked} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			w := answers(t, h, payment().WithContext(ctx), 500)
			cancel()
			assert.Equal(t, "lost", problemIn(t, w).Code)
			assert.Empty(t, w.Header().Get("Location"))
		}
		ctx, hangUp := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, hangUp)
		answers(t, locked, payment().WithContext(ctx), 499)
	})
}

func TestABodyThatWasCutShortOfItsLengthIsNoSuccess(t *testing.T) {
	for body, want := range map[string]int{"half": 500, "complete": 200} {
		withService(t, 1, func(t *testing.T, s *service) {
			handler := func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Length", "8")
				_, _ = w.Write([]byte(body))
				<-r.Context().Done()
			}
			once, _ := s.replica(handler)
			locked := httpguard.New(inMemory(t), httpguard.Header("User"))(http.HandlerFunc(handler))
			for _, h := range []http.Handler{once, locked} {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				w := answers(t, h, payment().WithContext(ctx), want)
				cancel()
				assert.NotContains(t, w.Body.String(), "half")
			}
			answers(t, once, payment(), want)
		})
	}
}

func TestWhichResponsesFreeTheKey(t *testing.T) {
	invalid := httpguard.FreeKeyIf(func(status int, _ http.Header) bool { return status == http.StatusBadRequest })
	marked := httpguard.FreeKeyIf(func(status int, h http.Header) bool {
		return status == http.StatusBadGateway && h.Get("Charged") == "no"
	})
	for status, runs := range map[int]int{200: 1, 302: 1, 303: 1, 307: 2, 308: 2, 400: 2, 404: 1, 502: 2, 503: 1} {
		withService(t, runs, func(t *testing.T, s *service) {
			h := httpguard.Idempotent(inMemory(t), httpguard.Header("User"), time.Hour, invalid, marked)(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				s.runs.Add(1)
				w.Header().Set("Charged", "no")
				w.WriteHeader(status)
			}))
			answers(t, h, payment(), status)
			answers(t, h, payment(), status)
		})
	}
	assert.Panics(t, func() { httpguard.FreeKeyIf(nil) })
}

func TestAnIdempotentHandlerCanControlItsReads(t *testing.T) {
	withService(t, 1, func(t *testing.T, s *service) {
		h, _ := s.replica(func(w http.ResponseWriter, _ *http.Request) {
			assert.NoError(t, http.NewResponseController(w).SetReadDeadline(time.Now().Add(time.Minute)))
			assert.NoError(t, http.NewResponseController(w).EnableFullDuplex())
		})
		answers(t, h, payment(), 200)
	})
}

// stoppable returns a replica with its Guard.
func (s *service) stoppable(h http.HandlerFunc) (http.Handler, *guard.Guard, *link) {
	k := &link{Store: s.store}
	g, err := guard.New(k)
	require.NoError(s.t, err)
	return httpguard.Idempotent(g, httpguard.Header("User"), time.Hour)(h), g, k
}

func TestShutdownWaitsUntilAResponseIsStored(t *testing.T) {
	withService(t, 0, func(t *testing.T, s *service) {
		first, g, k := s.stoppable(takes(40 * time.Second))
		go answers(t, first, payment(), 200)
		time.Sleep(time.Second)
		k.cut.Store(true)
		time.AfterFunc(time.Minute, func() { k.cut.Store(false) })
		require.NoError(t, g.Shutdown(t.Context()))
		other, _ := s.replica(ok)
		answers(t, other, payment(), 200)
	})
}

func TestAnAnswerAfterShutdownHasRunOutOfTimeIsStored(t *testing.T) {
	for status, h := range map[int]http.HandlerFunc{
		504: takes(time.Hour),
		500: func(w http.ResponseWriter, r *http.Request) {
			<-r.Context().Done()
			httpguard.Error(w, r, r.Context().Err())
		},
	} {
		withService(t, 0, func(t *testing.T, s *service) {
			first, g, _ := s.stoppable(h)
			go answers(t, first, payment(), status)
			time.Sleep(time.Second)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			require.ErrorIs(t, g.Shutdown(ctx), context.DeadlineExceeded)
			other, _ := s.replica(ok)
			assert.Equal(t, "true", answers(t, other, payment(), status).Header().Get("Idempotent-Replayed"))
			answers(t, first, paymentWith("Idempotency-Key", "new"), 503)
		})
	}
}

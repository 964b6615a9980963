package httpguard_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httputil"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// cutOff returns a Guard that cannot reach its store.
func (s *service) cutOff() *guard.Guard {
	_, g, k := s.stoppable(ok)
	k.cut.Store(true)
	return g
}

// counting counts the runs of h.
func (s *service) counting(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		s.runs.Add(1)
		h(w, r)
	}
}

func failOpen(g *guard.Guard) func(http.Handler) http.Handler {
	return httpguard.New(g, httpguard.Header("User"), httpguard.Respond(httpguard.ServeUnlocked))
}

// mirror answers with the request's body, followed by the error of reading it.
func mirror(w http.ResponseWriter, r *http.Request) {
	if _, err := io.Copy(w, r.Body); err != nil {
		io.WriteString(w, ": "+err.Error())
	}
}

func TestRespondGetsTheWholeBody(t *testing.T) {
	user, respond := httpguard.Header("User"), httpguard.Respond(func(w http.ResponseWriter, r *http.Request, _ error) { mirror(w, r) })
	readsAndGivesUp := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		givesUp(w, r)
	})
	withService(t, 0, func(t *testing.T, s *service) {
		down, up := s.cutOff(), inMemory(t)
		for name, middleware := range map[string]func(http.Handler) http.Handler{
			"New":                           httpguard.New(down, user, respond),
			"New, read ahead in part":       httpguard.New(down, user, respond, httpguard.ReadAhead(2)),
			"New, not read ahead":           httpguard.New(down, user, respond, httpguard.ReadAhead(0)),
			"New, without a key":            httpguard.New(down, httpguard.Header("Absent"), respond),
			"New, after the handler":        httpguard.New(up, user, respond),
			"Idempotent":                    httpguard.Idempotent(down, user, time.Hour, respond),
			"Idempotent, after the handler": httpguard.Idempotent(up, user, time.Hour, respond),
		} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			r := payment().WithContext(ctx)
			r.ContentLength = -1
			assert.Equal(t, "10 EUR", answers(t, middleware(readsAndGivesUp), r, 200).Body.String(), name)
			cancel()
		}
		for _, middleware := range []func(http.Handler) http.Handler{httpguard.New(up, user, respond), httpguard.Idempotent(up, user, time.Hour, respond)} {
			r := payment()
			r.Body = io.NopCloser(iotest.TimeoutReader(strings.NewReader("10")))
			assert.Equal(t, "10: timeout", answers(t, middleware(readsAndGivesUp), r, 200).Body.String())
		}
	})
}

func TestARouteGoesOnWithoutItsLockInAnOutage(t *testing.T) {
	withService(t, 3, func(t *testing.T, s *service) {
		g := s.cutOff()
		logsTheBody := httpguard.Respond(func(w http.ResponseWriter, r *http.Request, err error) {
			io.Copy(io.Discard, r.Body)
			httpguard.ServeUnlocked(w, r, err)
		})
		route := httpguard.New(g, httpguard.Header("User"), logsTheBody)(s.counting(mirror))
		assert.Equal(t, "10 EUR", answers(t, route, payment(), 200).Body.String())

		silent := failOpen(g)(s.counting(scripted("")))
		answers(t, httpguard.Track(g)(silent), payment(), 200)
		once := httpguard.Idempotent(inMemory(t), httpguard.Header("User"), time.Hour)(silent)
		answers(t, once, payment(), 200)
		answers(t, once, payment(), 200)
	})
}

func TestWithTheFallbackAHandlerWhoseInnerLockIsUnreachableRunsOnce(t *testing.T) {
	recipe := httpguard.Respond(func(w http.ResponseWriter, r *http.Request, err error) {
		if errors.Is(err, guard.ErrUnavailable) && !errors.Is(err, guard.ErrLost) {
			httpguard.ServeUnlocked(w, r, err)
			return
		}
		httpguard.Error(w, r, err)
	})
	silence := func(http.ResponseWriter, *http.Request, error) {}
	for _, fallback := range []httpguard.Option{recipe, httpguard.Respond(httpguard.ServeUnlocked)} {
		for _, report := range []func(http.ResponseWriter, *http.Request, error){silence, httpguard.Error, httpguard.ServeUnlocked} {
			for _, getsItsLock := range []bool{false, true} {
				withService(t, 1, func(t *testing.T, s *service) {
					_, g, k := s.stoppable(ok)
					k.cut.Store(!getsItsLock)
					handler := s.counting(func(w http.ResponseWriter, r *http.Request) {
						k.cut.Store(true)
						report(w, r, guard.Do(r.Context(), g.Name("inner").Wait(time.Second), func(context.Context) error { return nil }))
					})
					answers(t, httpguard.New(g, httpguard.Header("User"), fallback)(handler), payment(), 500)
				})
			}
		}
	}
}

func TestOnlyAnOutageUnderNewLetsAHandlerRunUnlocked(t *testing.T) {
	withService(t, 0, func(t *testing.T, s *service) {
		g, handler := inMemory(t), s.counting(ok)
		lock, err := guard.Acquire(t.Context(), g.Name("ann"))
		require.NoError(t, err)
		answers(t, failOpen(g)(handler), payment(), 409)
		require.NoError(t, lock.Release())
		require.NoError(t, g.Shutdown(t.Context()))
		answers(t, failOpen(g)(handler), payment(), 503)

		down := s.cutOff()
		answers(t, failOpen(down)(handler), paymentWith("User"), 400)
		once := httpguard.Idempotent(down, httpguard.Header("User"), time.Hour, httpguard.Respond(httpguard.ServeUnlocked))
		answers(t, once(handler), payment(), 503)

		ctx, hangUp := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, hangUp)
		answers(t, failOpen(down)(handler), payment().WithContext(ctx), 499)
	})
}

func TestShutdownCutsAnUnlockedHandlerLikeAnyOther(t *testing.T) {
	withService(t, 1, func(t *testing.T, s *service) {
		g := s.cutOff()
		route := failOpen(g)(s.counting(func(w http.ResponseWriter, r *http.Request) {
			shutDownSoon(g, time.Second)
			scripted("200 write outlive")(w, r)
		}))
		assert.Equal(t, "lost", problemIn(t, answers(t, route, payment(), 500)).Code)
	})
}

func TestAnUnlockedHandlerGetsALargeBodyThatRespondHasPutBack(t *testing.T) {
	withService(t, 1, func(t *testing.T, s *service) {
		dumps := httpguard.Respond(func(w http.ResponseWriter, r *http.Request, refusal error) {
			_, err := httputil.DumpRequest(r, true)
			assert.NoError(t, err)
			httpguard.ServeUnlocked(w, r, refusal)
		})
		route, body := httpguard.New(s.cutOff(), httpguard.Header("User"), dumps)(s.counting(mirror)), strings.Repeat("x", 70_000)
		assert.Equal(t, len(body), answers(t, route, keyed(http.MethodPut, "/cart", body), 200).Body.Len())
	})
}

func TestATrackedRequestWasProcessedOnceAHandlerHasRunUnlocked(t *testing.T) {
	withService(t, 1, func(t *testing.T, s *service) {
		g := s.cutOff()
		answers(t, httpguard.Track(g)(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			failOpen(g)(s.counting(scripted(""))).ServeHTTP(w, r)
			httpguard.Error(w, r, guard.ErrUnavailable)
		})), payment(), 500)
	})
}

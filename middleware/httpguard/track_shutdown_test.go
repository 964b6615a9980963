package httpguard_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/borrowed"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// cutRequests sends a request to each target, and returns the error of a shutdown that has a second for them.
func cutRequests(t *testing.T, g *guard.Guard, h http.Handler, targets ...string) error {
	for _, target := range targets {
		go h.ServeHTTP(httptest.NewRecorder(), keyed(http.MethodPost, target, ""))
	}
	synctest.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	return g.Shutdown(ctx)
}

func TestShutdownNamesTheRoutesThatItHasCancelled(t *testing.T) {
	withService(t, 0, func(t *testing.T, _ *service) {
		g, mux := inMemory(t), http.NewServeMux()
		deaf := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { time.Sleep(time.Minute) })
		mux.HandleFunc("/exports/{id}", givesUp)
		mux.HandleFunc("/gateway/", givesUp)
		mux.Handle("POST /orders/{id}", httpguard.New(g, httpguard.Int("id"))(deaf))
		mux.Handle("POST /quick", takes(time.Second/2))
		targets := []string{"/gateway/a%0Ab?secret=1", "/orders/42", "/quick"}
		for id := range 20 {
			targets = append(targets, "/exports/"+strconv.Itoa(id))
		}
		require.EqualError(t, cutRequests(t, g, httpguard.Track(g)(mux), targets...), `guard: shutdown: context deadline exceeded: `+
			`cancelled the work under ["42"]; cancelled work for ["POST /exports/{id}" "POST /gateway/a\nb" "POST /orders/{id}"]; `+
			`work goes on under ["42"], which may stay taken for their TTL; ["POST /orders/{id}"] have not returned`)
	})
}

// eachMiddleware runs f in virtual time for New, Idempotent and Track.
func eachMiddleware(t *testing.T, f func(t *testing.T, g *guard.Guard, middleware func(http.Handler) http.Handler)) {
	for _, name := range []string{"New", "Idempotent", "Track"} {
		t.Run(name, func(t *testing.T) {
			withService(t, 0, func(t *testing.T, _ *service) {
				g, user := inMemory(t), httpguard.Header("User")
				f(t, g, map[string]func(http.Handler) http.Handler{
					"New": httpguard.New(g, user), "Idempotent": httpguard.Idempotent(g, user, time.Hour), "Track": httpguard.Track(g),
				}[name])
			})
		})
	}
}

func TestShutdownNamesARequestWithoutAPatternByTheStartOfItsPath(t *testing.T) {
	eachMiddleware(t, func(t *testing.T, g *guard.Guard, middleware func(http.Handler) http.Handler) {
		path := strings.Repeat("/pay", 1000)
		err := cutRequests(t, g, middleware(http.HandlerFunc(givesUp)), path)
		require.ErrorContains(t, err, `cancelled work for ["POST `+path[:200]+`"]`)
		assert.NotContains(t, err.Error(), "tracked work")
	})
}

func TestShutdownNamesARequestWhoseBytesHaveBeenReused(t *testing.T) {
	eachMiddleware(t, func(t *testing.T, g *guard.Guard, middleware func(http.Handler) http.Handler) {
		var buffer borrowed.Buffer
		inner := middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			defer buffer.Reuse()
			givesUp(w, r)
		}))
		adaptor := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r.Method, r.URL.Path = buffer.Lend(r.Method), buffer.Lend(r.URL.Path)
			inner.ServeHTTP(w, r)
		})
		require.ErrorContains(t, cutRequests(t, g, adaptor, "/pay"), `cancelled work for ["POST /pay"]`)
	})
}

func TestTheAnswersOfAShutdownBlameNeitherALockNorTheStore(t *testing.T) {
	reporting := func(why func(context.Context) error) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			<-r.Context().Done()
			httpguard.Error(w, r, why(r.Context()))
		}
	}
	for _, handler := range []http.HandlerFunc{givesUp, reporting(context.Cause), reporting(context.Context.Err)} {
		eachMiddleware(t, func(t *testing.T, g *guard.Guard, middleware func(http.Handler) http.Handler) {
			shutDownSoon(g, time.Second)
			cut := problemIn(t, answers(t, middleware(handler), payment(), 500))
			assert.Equal(t, "lost", cut.Code)
			for _, r := range []*http.Request{payment(), paymentWith("Idempotency-Key", "new")} {
				w := httptest.NewRecorder()
				middleware(handler).ServeHTTP(w, r)
				later := problemIn(t, w)
				assert.NotRegexp(t, "(?i)lock|store", cut.Title+cut.Detail+later.Title+later.Detail)
			}
		})
	}
}

func TestALockThatWasLostIsCalledSo(t *testing.T) {
	withService(t, 0, func(t *testing.T, _ *service) {
		route := httpguard.New(inMemory(t, guard.MaxHold(time.Second)), httpguard.Header("User"))(scripted("200 write outlive"))
		assert.Equal(t, "Lock lost", problemIn(t, answers(t, route, payment(), 500)).Title)
	})
}

func TestALockAfterTheCancellationIsARefusalOnlyIfItIsTheFirst(t *testing.T) {
	for _, want := range []int{503, 500} {
		withService(t, 0, func(t *testing.T, _ *service) {
			g, idle := inMemory(t), func(context.Context) error { return nil }
			shutDownSoon(g, time.Second)
			answers(t, httpguard.Track(g)(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if want == 500 {
					assert.NoError(t, guard.Do(r.Context(), g.Name("first"), idle))
				}
				<-r.Context().Done()
				httpguard.Error(w, r, guard.Do(r.Context(), g.Name("late"), idle))
			})), payment(), want)
		})
	}
}

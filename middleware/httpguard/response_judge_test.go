package httpguard_test

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// mishap is what a handler meets before it answers.
type mishap func(ctx context.Context, g *guard.Guard)

func noMishap(context.Context, *guard.Guard) {}

func deadlinePasses(ctx context.Context, _ *guard.Guard) { <-ctx.Done() }

func innerLockIsUnreachable(ctx context.Context, g *guard.Guard) {
	guard.ReportEnd(ctx, g.Name("inner"), guard.ErrUnavailable)
}

func shutdownRunsOut(ctx context.Context, g *guard.Guard) {
	shutDownSoon(g, time.Second)
	<-ctx.Done()
}

// fateOfResponse is what has become of a handler's response.
type fateOfResponse struct {
	status   int
	body     string
	replaced error // It is the error with which the middleware has answered in the handler's place.
	panicked any
}

// promiseEightBytes sends a request through a middleware to a handler that meets m, declares a body of eight bytes, and
// writes body. It calls WriteHeader after the mishap, so only the length can show that it has not finished.
func promiseEightBytes(t *testing.T, middleware string, m mishap, body string) (fate fateOfResponse) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		g := inMemory(t)
		respond := httpguard.Respond(func(w http.ResponseWriter, r *http.Request, err error) {
			fate.replaced = err
			httpguard.Error(w, r, err)
		})
		wrap := map[string]func(http.Handler) http.Handler{
			"New":        httpguard.New(g, httpguard.Header("User"), respond),
			"Idempotent": httpguard.Idempotent(g, httpguard.Header("User"), time.Hour, respond),
			"Track":      httpguard.Track(g, respond),
		}[middleware]
		handler := wrap(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			m(r.Context(), g)
			w.Header().Set("Content-Length", "8")
			w.WriteHeader(http.StatusOK)
			_, _ = w.Write([]byte(body))
		}))
		w, panicked := serve(handler, paymentWithin(t, time.Minute))
		fate.status, fate.body, fate.panicked = w.Code, w.Body.String(), panicked
		time.Sleep(time.Hour) // The bubble fails if background work outlasts it.
	})
	return fate
}

func TestAShortBodyIsReplaced(t *testing.T) {
	for name, tc := range map[string]struct {
		middleware string
		mishap     mishap
		cause      string
	}{
		"after a deadline under New":          {"New", deadlinePasses, "deadline exceeded"},
		"after an outage under New":           {"New", innerLockIsUnreachable, "store unavailable"},
		"after a shutdown under New":          {"New", shutdownRunsOut, "shutdown"},
		"after a deadline under Idempotent":   {"Idempotent", deadlinePasses, "deadline exceeded"},
		"after an outage under Idempotent":    {"Idempotent", innerLockIsUnreachable, "store unavailable"},
		"after a shutdown under Idempotent":   {"Idempotent", shutdownRunsOut, "shutdown"},
		"without any mishap under Idempotent": {"Idempotent", noMishap, "shorter than its Content-Length"},
		"after a shutdown under Track":        {"Track", shutdownRunsOut, "shutdown"},
	} {
		t.Run(name, func(t *testing.T) {
			fate := promiseEightBytes(t, tc.middleware, tc.mishap, "half")
			assert.Equal(t, http.StatusInternalServerError, fate.status)
			assert.NotContains(t, fate.body, "half")
			assert.ErrorIs(t, fate.replaced, guard.ErrLost)
			assert.ErrorContains(t, fate.replaced, "without a complete response")
			assert.ErrorContains(t, fate.replaced, tc.cause)
		})
	}
}

func TestAShortBodyThatTrackHasPassedOnBreaksOff(t *testing.T) {
	want := fateOfResponse{status: http.StatusOK, body: "half", panicked: http.ErrAbortHandler}
	assert.Equal(t, want, promiseEightBytes(t, "Track", innerLockIsUnreachable, "half"))
}

// net/http closes the connection after such a body, as it does without the middleware.
func TestAnyOtherShortBodyIsLeftToTheServer(t *testing.T) {
	want := fateOfResponse{status: http.StatusOK, body: "half"}
	assert.Equal(t, want, promiseEightBytes(t, "New", noMishap, "half"))
	assert.Equal(t, want, promiseEightBytes(t, "Track", noMishap, "half"))
	assert.Equal(t, want, promiseEightBytes(t, "Track", deadlinePasses, "half"))
}

func TestABodyThatReachesItsLengthStandsAfterEveryMishap(t *testing.T) {
	want := fateOfResponse{status: http.StatusOK, body: "complete"}
	for _, middleware := range []string{"New", "Idempotent", "Track"} {
		for name, m := range map[string]mishap{
			"none": noMishap, "deadline": deadlinePasses, "outage": innerLockIsUnreachable, "shutdown": shutdownRunsOut,
		} {
			t.Run(middleware+"/"+name, func(t *testing.T) {
				assert.Equal(t, want, promiseEightBytes(t, middleware, m, "complete"))
			})
		}
	}
}

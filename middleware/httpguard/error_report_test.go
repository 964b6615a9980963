package httpguard_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// payTwice sends a request and its repeat, and returns the last response.
func payTwice(t *testing.T, route http.Handler) (last *httptest.ResponseRecorder) {
	t.Helper()
	mux := http.NewServeMux()
	mux.Handle("POST /orders/{id}/pay", route)
	for range 2 {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/orders/42/pay", http.NoBody)
		r.Header.Set("User", "ann")
		r.Header.Set("Idempotency-Key", "k")
		last = httptest.NewRecorder()
		mux.ServeHTTP(last, r)
	}
	return last
}

func failingWith(err error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { httpguard.Error(w, r, err) })
}

func TestErrorLogsWhatItHidesBehindA500(t *testing.T) {
	const failed = `level=ERROR msg="httpguard: a request has failed" route="POST /orders/{id}/pay" `
	for want, err := range map[string]error{
		failed + `code=other error="disk full"`:                 errors.New("disk full"),
		failed + `code=other error="context deadline exceeded"`: context.DeadlineExceeded,
		failed + `code=invalid error="guard: invalid: a name"`:  fmt.Errorf("%w: a name", guard.ErrInvalid),

		`level=WARN msg="outcome of a request is unknown" route="POST /orders/{id}/pay" error="guard: lease is over"`: guard.ErrLost,
	} {
		logged := captureLog(t)
		require.Equal(t, http.StatusInternalServerError, payTwice(t, failingWith(err)).Code)
		assert.Equal(t, 2, strings.Count(logged.String(), want+"\n"), logged.String())
		assert.Equal(t, 2, strings.Count(logged.String(), "\n"), "one record for each request")
	}
}

func TestErrorLogsNothingForOtherStatuses(t *testing.T) {
	logged := captureLog(t)
	for _, err := range []error{guard.ErrHeld, guard.ErrUnavailable, guard.ErrClosed, httpguard.ErrBadRequest, httpguard.ErrKeyReused} {
		require.NotEqual(t, http.StatusInternalServerError, payTwice(t, failingWith(err)).Code)
	}
	assert.Empty(t, logged.String())
}

func TestTheErrorBehindA500IsLoggedOnceUnderAllMiddlewares(t *testing.T) {
	logged := captureLog(t)
	locks, err := guard.New(memstore.New(), guard.Observe(guard.Log(nil)))
	require.NoError(t, err)
	once, lock := httpguard.Idempotent(locks, httpguard.Header("User"), time.Hour), httpguard.New(locks, httpguard.Int("id"))
	replay := payTwice(t, httpguard.Track(locks)(once(lock(failingWith(errors.New("disk full"))))))
	assert.Equal(t, http.StatusInternalServerError, replay.Code)
	assert.NotContains(t, replay.Body.String(), "disk full")
	assert.Equal(t, 1, strings.Count(logged.String(), "\n"), logged.String())
	assert.Contains(t, logged.String(), "disk full")
}

func TestAMistakeThatAMiddlewareHasLoggedIsNotLoggedForEachRequest(t *testing.T) {
	withoutValues, err := guard.New(struct{ guard.Store }{memstore.New()})
	require.NoError(t, err)
	for _, middleware := range []func(http.Handler) http.Handler{
		httpguard.New(withoutValues, httpguard.Int("misspelled")),
		httpguard.Idempotent(withoutValues, httpguard.Header("User"), time.Hour),
	} {
		logged := captureLog(t)
		require.Equal(t, http.StatusInternalServerError, payTwice(t, middleware(http.NotFoundHandler())).Code)
		assert.Equal(t, 1, strings.Count(logged.String(), "\n"), logged.String())
	}
}

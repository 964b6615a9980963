package otelx_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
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

// failingValues is a store whose locks work while its reads or writes of values fail.
type failingValues struct {
	*memstore.Store
	load func(context.Context, guard.Lease) error
	save error
}

func (f failingValues) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	if f.load == nil {
		return f.Store.Load(ctx, l)
	}
	return guard.Saved{}, f.load(ctx, l)
}

func (f failingValues) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	if f.save == nil || v.Value == "" {
		return f.Store.Save(ctx, l, v)
	}
	return guard.Version{}, f.save
}

func idempotentRoute(locks *guard.Guard, handler http.HandlerFunc) http.Handler {
	return httpguard.Idempotent(locks.Class("order"), httpguard.Header("User"), time.Hour)(handler)
}

func postPayment(ctx context.Context, route http.Handler) (status int) {
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodPost, "/pay", nil)
	r.Header.Set("User", "ann")
	r.Header.Set("Idempotency-Key", "k")
	route.ServeHTTP(w, r)
	return w.Code
}

func TestARequestThatIdempotentRefusesInAnOutageIsOneFailedCall(t *testing.T) {
	const (
		failed   = "lock order Error outcome=failed attempts=0 error.type=unavailable"
		acquired = "lock order Unset outcome=acquired attempts=1"
	)
	silent := func(ctx context.Context, _ guard.Lease) error { return untilDone(ctx) }
	silentUnderTheLock := func(ctx context.Context, l guard.Lease) error {
		if l.Token == 0 {
			return nil
		}
		return untilDone(ctx)
	}
	for name, tc := range map[string]struct {
		store failingValues
		down  bool
		took  time.Duration
		spans []string
	}{
		"the store is down":                 {down: true, took: 2 * time.Second, spans: []string{failed}},
		"the first read is silent":          {store: failingValues{load: silent}, took: 2 * time.Second, spans: []string{failed}},
		"the read under the lock is silent": {store: failingValues{load: silentUnderTheLock}, took: 2 * time.Second, spans: []string{failed, acquired}},
		"the claim cannot be saved":         {store: failingValues{save: broken()}, took: 4 * time.Second, spans: []string{failed, acquired}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tc.store.Store = memstore.New()
				tc.store.SetOutage(tc.down)
				var logged strings.Builder
				tel := newTelemetry()
				locks := newGuard(t, tc.store, guard.Observe(tel, guard.Log(slog.New(slog.NewTextHandler(&logged, nil)))))
				ctx, request := newTelemetry().tracers.Tracer("shop").Start(t.Context(), "request")
				defer request.End()

				began := time.Now()
				require.Equal(t, http.StatusServiceUnavailable, postPayment(ctx, idempotentRoute(locks, ok)))
				assert.Equal(t, tc.took, time.Since(began))
				require.Equal(t, tc.spans, tel.traces())
				assert.Equal(t, request.SpanContext().TraceID(), tel.all()[0].SpanContext().TraceID())
				assert.Contains(t, tel.metrics(t), "acquire.duration outcome=failed error.type=unavailable n=1 sum="+tc.took.String())
				assert.Equal(t, 1, strings.Count(logged.String(), `level=WARN msg="lock not acquired"`), logged.String())
			})
		})
	}
}

func TestAReplayAndTheHandlersOwnReadsAreNoCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tel, store := newTelemetry(), memstore.New()
		locks := newGuard(t, store, guard.Observe(tel), guard.TTL(time.Hour))
		route := idempotentRoute(locks, func(w http.ResponseWriter, r *http.Request) {
			defer w.WriteHeader(http.StatusAccepted) // Without an answer its outcome would be unknown.
			store.SetOutage(true)
			defer store.SetOutage(false)
			_, _, err := guard.Load[string](r.Context(), locks.Name("own"))
			assert.ErrorIs(t, err, guard.ErrUnavailable)
		})
		postPayment(t.Context(), route)
		postPayment(t.Context(), route)
		synctest.Wait() // The release follows the response.
		assert.Equal(t, []string{"lock order Unset outcome=acquired attempts=1"}, tel.traces())
	})
}

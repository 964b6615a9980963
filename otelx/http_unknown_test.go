package otelx_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/codes"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
	"github.com/holdfast-go/holdfast/otelx"
)

const unknownOutcome = "outcome of a request is unknown"

// records is a log in JSON.
type records struct {
	mu   sync.Mutex
	text strings.Builder
}

func (r *records) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.text.Write(p)
}

func (r *records) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.text.String()
}

func (r *records) logger() *slog.Logger { return slog.New(slog.NewJSONHandler(r, nil)) }

func (r *records) with(t *testing.T, msg string) (found []map[string]any) {
	t.Helper()
	for line := range strings.Lines(r.String()) {
		var record map[string]any
		require.NoError(t, json.Unmarshal([]byte(line), &record))
		if record["msg"] == msg {
			found = append(found, record)
		}
	}
	return found
}

func recordDefaultLog(t *testing.T) *records {
	t.Helper()
	before, log := slog.Default(), new(records)
	slog.SetDefault(log.logger())
	t.Cleanup(func() { slog.SetDefault(before) })
	return log
}

// till is a replica with a route for payments.
type till struct {
	*telemetry

	store *memstore.Store
	locks *guard.Guard
	log   records
}

func newTill(t *testing.T, store *memstore.Store, opts ...otelx.Option) *till {
	t.Helper()
	replica := &till{telemetry: newTelemetry(opts...), store: store}
	replica.locks = newGuard(t, store, guard.Observe(replica.telemetry, guard.Log(replica.log.logger())))
	return replica
}

func (r *till) once(next http.Handler, opts ...httpguard.Option) http.Handler {
	return httpguard.Idempotent(r.locks.Class("payment"), httpguard.Header("User"), time.Hour, opts...)(next)
}

func (r *till) lock(next http.Handler, opts ...guard.Option) http.Handler {
	return httpguard.New(r.locks.Class("order", opts...), httpguard.Int("id"))(next)
}

// failedSpans returns the names of the spans that say that a lock or an outcome was lost.
func (r *till) failedSpans() (names []string) {
	for _, span := range r.all() {
		if kind, _ := attr(span.Attributes(), "error.type"); span.Status().Code == codes.Error && kind.AsString() == "lost" {
			names = append(names, span.Name())
		}
	}
	slices.Sort(names)
	return names
}

// losses returns the series from which HoldfastLockLost fires.
func (r *till) losses(t *testing.T) []string {
	t.Helper()
	return slices.DeleteFunc(r.counts(t, "renewals"), func(line string) bool { return !strings.Contains(line, "error.type=lost") })
}

// pay sends a request with a deadline of a minute, and returns its status. That is 0 after a panic.
func pay(ctx context.Context, route http.Handler) (status int) {
	defer func() { _ = recover() }()
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodPost, "/orders/42/pay?card=secret", nil)
	r.Header.Set("User", "secret-ann")
	r.Header.Set("Idempotency-Key", `"key 1"`)
	mux := http.NewServeMux()
	mux.Handle("POST /orders/{id}/pay", route)
	mux.ServeHTTP(w, r)
	return w.Code
}

var cutShort = http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })

func TestAnUnknownOutcomeIsReportedOnce(t *testing.T) {
	const (
		byKey   = "renewals class=payment error.type=lost +1"
		byOrder = "renewals error.type=lost +1"
	)
	losingTheOrder := func(r *till, then http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			assert.NoError(t, r.store.Lose(r.locks.Class("order").Name("42")))
			then.ServeHTTP(w, req)
		})
	}
	answeringLost := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { httpguard.Error(w, r, guard.ErrLost) })
	for name, row := range map[string]struct {
		route  func(*till) http.Handler
		hasKey bool
		spans  []string
		count  string
	}{
		"a key's handler is cut short": {
			route: func(r *till) http.Handler { return r.once(cutShort) }, hasKey: true, spans: []string{"lock payment"}, count: byKey,
		},
		"a key's handler panics": {
			route: func(r *till) http.Handler {
				return r.once(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("bug") }))
			},
			hasKey: true, spans: []string{"lock payment"}, count: byKey,
		},
		"a key's handler answers lost itself": {
			route: func(r *till) http.Handler { return r.once(answeringLost) }, hasKey: true, spans: []string{"lock payment"}, count: byKey,
		},
		"a key's handler answers lost and panics": {
			route: func(r *till) http.Handler {
				return r.once(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { answeringLost(w, r); panic("bug") }))
			},
			hasKey: true, spans: []string{"lock payment"}, count: byKey,
		},
		"a key has a response of the program's own": {
			route: func(r *till) http.Handler {
				return r.once(cutShort, httpguard.Respond(func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }))
			},
			hasKey: true, spans: []string{"lock payment"}, count: byKey,
		},
		"all three middlewares": {
			route:  func(r *till) http.Handler { return httpguard.Track(r.locks)(r.once(r.lock(cutShort))) },
			hasKey: true, spans: []string{"lock payment"}, count: byKey,
		},
		"a lock around a key": {
			route: func(r *till) http.Handler { return r.lock(r.once(cutShort)) }, hasKey: true, spans: []string{"lock payment"}, count: byKey,
		},
		"a lock inside a key is lost": {
			route:  func(r *till) http.Handler { return r.once(r.lock(losingTheOrder(r, cutShort))) },
			hasKey: true, spans: []string{"lock order", "lock payment"}, count: byOrder,
		},
		"a handler reports a lost lock as a cancellation": {
			route: func(r *till) http.Handler {
				return r.lock(losingTheOrder(r, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					cutShort(w, r)
					httpguard.Error(w, r, r.Context().Err())
				})))
			},
			spans: []string{"lock order"}, count: byOrder,
		},
		"a locked handler is cut short": {
			route: func(r *till) http.Handler { return r.lock(cutShort) }, spans: []string{"lock order"}, count: byOrder,
		},
		"a locked handler reaches MaxHold": {
			route: func(r *till) http.Handler { return r.lock(cutShort, guard.MaxHold(time.Second)) }, spans: []string{"lock order"}, count: byOrder,
		},
		"a locked handler finishes without its lock": {
			route: func(r *till) http.Handler { return r.lock(losingTheOrder(r, http.HandlerFunc(ok))) }, spans: []string{"lock order"}, count: byOrder,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				byDefault, replica := recordDefaultLog(t), newTill(t, memstore.New())
				route := row.route(replica)
				pay(t.Context(), route)
				wantLock, wantKey := "^order/42$", any(nil)
				if row.hasKey {
					assert.GreaterOrEqual(t, pay(t.Context(), route), http.StatusInternalServerError, "a repeat")
					wantLock, wantKey = "^payment/idempotency/", `"key 1"`
				}
				synctest.Wait()

				logged := replica.log.with(t, unknownOutcome)
				require.Len(t, logged, 1, replica.log.String())
				assert.Equal(t, "WARN", logged[0]["level"])
				assert.Equal(t, "POST /orders/{id}/pay", logged[0]["route"])
				assert.Regexp(t, wantLock, logged[0]["lock"])
				assert.Equal(t, wantKey, logged[0]["idempotency_key"])
				assert.NotEmpty(t, logged[0]["error"])
				assert.NotContains(t, replica.log.String(), "secret")
				assert.Empty(t, byDefault.String(), "neither the Guard nor Error logs it again")
				assert.Equal(t, row.spans, replica.failedSpans())
				assert.Equal(t, []string{row.count}, replica.losses(t))
			})
		})
	}
}

func TestOnlyTheFirstRepeatAfterACrashReportsTheUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		frozen := make(chan struct{})
		var crashed sync.WaitGroup
		defer crashed.Wait()
		defer close(frozen)
		route := newTill(t, store).once(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-frozen }))
		crashed.Go(func() { pay(t.Context(), route) })
		synctest.Wait()
		store.SetOutage(true)
		time.Sleep(time.Minute)
		store.SetOutage(false)

		byDefault, first, second := recordDefaultLog(t), newTill(t, store), newTill(t, store)
		for _, replica := range []*till{first, second, first} {
			require.Equal(t, http.StatusInternalServerError, pay(t.Context(), replica.once(http.HandlerFunc(ok))))
		}
		logged := first.log.with(t, unknownOutcome)
		require.Len(t, logged, 1)
		assert.Equal(t, "POST /orders/{id}/pay", logged[0]["route"])
		assert.Equal(t, `"key 1"`, logged[0]["idempotency_key"])
		assert.Equal(t, []string{"lock payment"}, first.failedSpans())
		assert.Equal(t, []string{"renewals class=payment error.type=lost +1"}, first.losses(t))
		assert.Empty(t, second.log.String()+byDefault.String())
		assert.Empty(t, second.metrics(t))
	})
}

func TestARequestWhoseOutcomeIsKnownRaisesNoAlert(t *testing.T) {
	answering := func(status int) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { cutShort(w, r); w.WriteHeader(status) })
	}
	streaming := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write([]byte("event"))
		assert.NoError(t, http.NewResponseController(w).Flush())
		cutShort(w, r)
	})
	for name, row := range map[string]struct {
		route   func(*till) http.Handler
		hangsUp bool
	}{
		"a success":                     {route: func(r *till) http.Handler { return r.once(r.lock(http.HandlerFunc(ok))) }},
		"the handler's own 500":         {route: func(r *till) http.Handler { return r.once(r.lock(answering(http.StatusInternalServerError))) }},
		"a stream ends at its deadline": {route: func(r *till) http.Handler { return r.lock(streaming) }},
		"the client has left":           {route: func(r *till) http.Handler { return r.lock(cutShort, guard.RunToCompletion(0)) }, hangsUp: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				byDefault, replica := recordDefaultLog(t), newTill(t, memstore.New())
				ctx, hangUp := context.WithCancel(t.Context())
				defer hangUp()
				if row.hangsUp {
					time.AfterFunc(time.Second, hangUp)
				}
				pay(ctx, row.route(replica))
				assert.Empty(t, replica.log.String()+byDefault.String())
				assert.Empty(t, replica.failedSpans())
				assert.Empty(t, replica.losses(t))
			})
		})
	}
}

func TestAnUnknownOutcomeIsLoggedWithoutAnObserverOrALock(t *testing.T) {
	for name, route := range map[string]func(*guard.Guard) http.Handler{
		"Idempotent": func(locks *guard.Guard) http.Handler { return idempotentRoute(locks, cutShort) },
		"New":        func(locks *guard.Guard) http.Handler { return httpguard.New(locks, httpguard.Int("id"))(cutShort) },
		"Track":      func(locks *guard.Guard) http.Handler { return httpguard.Track(locks)(cutShort) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				byDefault, locks := recordDefaultLog(t), newGuard(t, memstore.New())
				answered := make(chan int)
				go func() { answered <- pay(t.Context(), route(locks)) }()
				synctest.Wait()
				drain, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				require.Error(t, locks.Shutdown(drain))
				require.Equal(t, http.StatusInternalServerError, <-answered)

				logged := byDefault.with(t, unknownOutcome)
				require.Len(t, logged, 1)
				assert.Equal(t, "WARN", logged[0]["level"])
				assert.Equal(t, "POST /orders/{id}/pay", logged[0]["route"])
				assert.Equal(t, 1, strings.Count(byDefault.String(), "\n"), byDefault.String())
			})
		})
	}
}

func TestHideNamesHidesTheCauseOfAnUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shown, hidden := newTill(t, memstore.New()), newTill(t, memstore.New(), otelx.HideNames())
		pay(t.Context(), shown.once(cutShort))
		pay(t.Context(), hidden.once(cutShort))
		assert.Contains(t, shown.span(t, "lock payment").Status().Description, "deadline exceeded")
		assert.Equal(t, codes.Error, hidden.span(t, "lock payment").Status().Code)
		assert.Empty(t, hidden.span(t, "lock payment").Status().Description)
	})
}

package routers_test

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-chi/chi/v5"
	"github.com/go-chi/chi/v5/middleware"
	"github.com/stretchr/testify/assert"
	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

var (
	recovery     = middleware.Recoverer
	tracing      = otelhttp.NewMiddleware("shop")
	compress     = middleware.Compress(1)
	authenticate = leftOut
)

func leftOut(next http.Handler) http.Handler { return next }

// orders are those that docs/http-grpc.md quotes.
var orders = map[string]func(locks *guard.Guard, once, lock, transaction wrapper, pay http.HandlerFunc) http.Handler{
	"net/http": func(locks *guard.Guard, once, lock, transaction wrapper, pay http.HandlerFunc) http.Handler {
		mux := http.NewServeMux()
		mux.Handle("POST /orders/{id}/pay", authenticate(once(lock(transaction(pay)))))
		handler := recovery(tracing(compress(httpguard.Track(locks)(mux))))
		return handler
	},
	"chi": func(locks *guard.Guard, once, lock, transaction wrapper, pay http.HandlerFunc) http.Handler {
		router := chi.NewRouter()
		router.Use(recovery, tracing, compress, httpguard.Track(locks), authenticate)
		router.With(once, lock, transaction).Post("/orders/{id}/pay", pay)
		return router
	},
}

func TestInTheManualsOrderAShutdownLetsAResponseFinishOrShowsThatItWasCut(t *testing.T) {
	post := func(t *testing.T, router string, g guarding, drain time.Duration) received {
		return g.postDuringShutdown(t, memstore.New(), drain, func(m middlewares) http.Handler {
			once := middlewares{guarding{idempotent: g.idempotent}, m.locks}
			lock := middlewares{guarding{lock: g.lock}, m.locks}
			handler := orders[router](m.locks, once.wrap, lock.wrap, leftOut, export)
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				r.URL.Path = "/orders/42/pay"
				handler.ServeHTTP(w, r)
			})
		})
	}
	for router := range orders {
		for name, g := range guardings {
			t.Run(router+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					assert.Equal(t, received{status: http.StatusOK, body: wholeExport}, post(t, router, g, 2*exportTakes))

					const brokenOff = 0
					assert.Contains(t, []int{http.StatusInternalServerError, brokenOff}, post(t, router, g, time.Second).status)
				})
			})
		}
	}
}

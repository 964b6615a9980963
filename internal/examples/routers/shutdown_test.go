package routers_test

import (
	"compress/gzip"
	"context"
	"encoding/csv"
	"io"
	"net"
	"net/http"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gin-gonic/gin"
	chimiddleware "github.com/go-chi/chi/v5/middleware"
	"github.com/labstack/echo/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/test/bufconn"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/ginguard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

type wrapper = func(http.Handler) http.Handler

const (
	exportTakes = time.Minute
	wholeExport = "row 1\nrow 2\n"
)

// query stands for the slow part of an export, and reports whether it has finished.
func query(ctx context.Context) bool {
	select {
	case <-time.After(exportTakes):
		return true
	case <-ctx.Done():
		return false
	}
}

func writeRows(ctx context.Context, w io.Writer) {
	io.WriteString(w, "row 1\n")
	if query(ctx) {
		io.WriteString(w, "row 2\n")
	}
}

func export(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/plain")
	writeRows(r.Context(), w)
}

func exportBuffered(w http.ResponseWriter, r *http.Request) {
	rows := csv.NewWriter(w)
	defer rows.Flush()
	rows.Write([]string{"row 1"})
	if query(r.Context()) {
		rows.Write([]string{"row 2"})
	}
}

type ginMount = func(lock middlewares, h gin.HandlerFunc) http.Handler

func behindGin(lock middlewares, h gin.HandlerFunc) http.Handler {
	router := gin.New()
	router.Use(lock.ofGin()...)
	router.POST("/", gin.Recovery(), h)
	return router
}

// exports are common kinds of handler that return in silence when they are cancelled. Those that choose a
// status use the given one.
var exports = map[string]struct {
	statuses []int
	route    func(lock middlewares, status int) http.Handler
}{
	"WriteHeader first": {[]int{200, 201, 206}, func(lock middlewares, status int) http.Handler {
		return lock.wrap(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(status)
			export(w, r)
		}))
	}},
	"a deferred Flush": {[]int{200}, func(lock middlewares, _ int) http.Handler { return lock.wrap(http.HandlerFunc(exportBuffered)) }},
	"chi's Compress": {[]int{200}, func(lock middlewares, _ int) http.Handler {
		return lock.wrap(chimiddleware.Compress(gzip.BestSpeed)(http.HandlerFunc(export)))
	}},
	"a deferred Flush with Compress outside": {[]int{200}, func(lock middlewares, _ int) http.Handler {
		return chimiddleware.Compress(gzip.BestSpeed)(lock.wrap(http.HandlerFunc(exportBuffered)))
	}},
	"chi's WrapResponseWriter": {[]int{200}, func(lock middlewares, _ int) http.Handler {
		return lock.wrap(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			export(chimiddleware.NewWrapResponseWriter(w, r.ProtoMajor), r)
		}))
	}},
	"silence behind gzip": {[]int{200}, func(lock middlewares, _ int) http.Handler {
		return lock.wrap(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Encoding", "gzip")
			compressed := gzip.NewWriter(w)
			defer compressed.Close()
			if query(r.Context()) {
				io.WriteString(compressed, wholeExport)
			}
		}))
	}},
	// WrapMiddleware lets echo call WriteHeader for the handler.
	"echo's WrapMiddleware": {[]int{200}, func(lock middlewares, _ int) http.Handler {
		return behindEcho(echo.WrapHandler(http.HandlerFunc(export)), echo.WrapMiddleware(lock.wrap))
	}},
	"echo 5's plain response":     {[]int{200}, plainOnEcho(behindEcho5, export)},
	"echo 4's plain response":     {[]int{200}, plainOnEcho(behindEcho4, export)},
	"echo 5 and a deferred Flush": {[]int{200}, plainOnEcho(behindEcho5, exportBuffered)},
	"echo 4 and a deferred Flush": {[]int{200}, plainOnEcho(behindEcho4, exportBuffered)},
	"echo 5's Stream":             {[]int{200, 201}, streamOnEcho(behindEcho5)},
	"echo 4's Stream":             {[]int{200, 201}, streamOnEcho(behindEcho4)},

	"gin's Status and a deferred Flush": {[]int{200, 201}, statusAndDeferredFlush(behindGin)},
	"gin's Status and silence":          {[]int{200, 201}, statusAndSilence(behindGin)},
}

func statusAndDeferredFlush(mount ginMount) func(middlewares, int) http.Handler {
	return func(lock middlewares, status int) http.Handler {
		return mount(lock, func(c *gin.Context) {
			c.Status(status)
			exportBuffered(c.Writer, c.Request)
		})
	}
}

func statusAndSilence(mount ginMount) func(middlewares, int) http.Handler {
	return func(lock middlewares, status int) http.Handler {
		return mount(lock, func(c *gin.Context) {
			c.Status(status)
			if query(c.Request.Context()) {
				c.Writer.WriteString(wholeExport)
			}
		})
	}
}

// guarding is one way to use the middlewares.
type guarding struct{ track, idempotent, lock bool }

var guardings = map[string]guarding{
	"New":        {lock: true},
	"Idempotent": {idempotent: true},
	"Track":      {track: true},
	"all three":  {track: true, idempotent: true, lock: true},
}

// middlewares are those of a guarding on one replica.
type middlewares struct {
	guarding
	locks *guard.Guard
}

func (m middlewares) wrap(h http.Handler) http.Handler {
	if m.lock {
		h = httpguard.New(m.locks, httpguard.Header("User"))(h)
	}
	if m.idempotent {
		h = httpguard.Idempotent(m.locks, httpguard.Header("User"), time.Hour)(h)
	}
	if m.track {
		h = httpguard.Track(m.locks)(h)
	}
	return h
}

func (m middlewares) ofGin() gin.HandlersChain {
	user := httpguard.Header("User")
	return chosen(m.guarding, ginguard.Track(m.locks), ginguard.Idempotent(m.locks, user, time.Hour), ginguard.New(m.locks, user))
}

// chosen returns those of a framework's middlewares that g uses, from the outside in.
func chosen[Middleware any](g guarding, track, idempotent, lock Middleware) (chain []Middleware) {
	if g.track {
		chain = append(chain, track)
	}
	if g.idempotent {
		chain = append(chain, idempotent)
	}
	if g.lock {
		chain = append(chain, lock)
	}
	return chain
}

// received is what a client has got. It is zero if the response has broken off.
type received struct {
	status   int
	body     string
	replayed bool
}

// postDuringShutdown sends a request to a new replica, which begins to shut down a second later.
func (g guarding) postDuringShutdown(t *testing.T, store guard.Store, drain time.Duration, route func(middlewares) http.Handler) received {
	locks, err := guard.New(store)
	require.NoError(t, err)
	port, server := bufconn.Listen(4<<10), &http.Server{Handler: route(middlewares{g, locks})}
	go server.Serve(port)
	stopped := make(chan error)
	defer func() { <-stopped }()
	time.AfterFunc(time.Second, func() {
		ctx, cancel := context.WithTimeout(t.Context(), drain)
		defer cancel()
		stopped <- locks.ShutdownWith(ctx, server.Shutdown)
	})

	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://replica/", http.NoBody)
	require.NoError(t, err)
	request.Header = http.Header{"User": {"ann"}, "Idempotency-Key": {"k"}}
	client := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return port.DialContext(ctx) }}
	response, err := client.RoundTrip(request)
	if err != nil {
		return received{}
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return received{}
	}
	return received{response.StatusCode, string(body), response.Header.Get("Idempotent-Replayed") != ""}
}

func eachExport(t *testing.T, check func(t *testing.T, g guarding, status int, post func(drain time.Duration) received)) {
	gin.SetMode(gin.ReleaseMode)
	for kind, e := range exports {
		for _, status := range e.statuses {
			for name, g := range guardings {
				t.Run(kind+"/"+strconv.Itoa(status)+"/"+name, func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						store := memstore.New()
						check(t, g, status, func(drain time.Duration) received {
							return g.postDuringShutdown(t, store, drain, func(lock middlewares) http.Handler { return e.route(lock, status) })
						})
					})
				})
			}
		}
	}
}

func TestAnExportThatShutdownCutsIsNeitherAnsweredNorStored(t *testing.T) {
	eachExport(t, func(t *testing.T, g guarding, _ int, post func(time.Duration) received) {
		answers := []received{post(exportTakes / 2)}
		if g == guardings["Track"] && answers[0] == (received{}) { // Track buffers nothing, so it may have to abort.
			return
		}
		if g.idempotent {
			answers = append(answers, post(2*exportTakes))
		}
		for _, got := range answers {
			assert.Equal(t, http.StatusInternalServerError, got.status)
			assert.Contains(t, got.body, `"code":"lost"`)
			assert.NotContains(t, got.body, "row")
		}
	})
}

func TestAnExportThatFinishesWithinTheDrainKeepsItsAnswer(t *testing.T) {
	eachExport(t, func(t *testing.T, g guarding, status int, post func(time.Duration) received) {
		assert.Equal(t, received{status, wholeExport, false}, post(exportTakes))
		assert.Equal(t, received{status, wholeExport, g.idempotent}, post(exportTakes))
	})
}

func TestGinKeepsTheAnswerOfACancelledHandlerThatHasProvablyFinished(t *testing.T) {
	for want, handler := range map[received]gin.HandlerFunc{
		{status: 200, body: "late"}: func(c *gin.Context) {
			query(c.Request.Context())
			c.String(http.StatusOK, "late")
		},
		{status: 201, body: "whole"}: func(c *gin.Context) {
			c.Status(http.StatusCreated)
			c.Header("Content-Length", "5")
			query(c.Request.Context())
			c.Writer.WriteString("whole")
		},
		{status: 204}: func(c *gin.Context) {
			c.Status(http.StatusNoContent)
			query(c.Request.Context())
		},
	} {
		for name, g := range guardings {
			synctest.Test(t, func(t *testing.T) {
				got := g.postDuringShutdown(t, memstore.New(), time.Second, func(lock middlewares) http.Handler { return behindGin(lock, handler) })
				assert.Equal(t, want, got, name)
			})
		}
	}
}

package main

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/otelx"
)

// The test binary is the service as well.
func TestMain(m *testing.M) {
	gin.SetMode(gin.ReleaseMode)
	if os.Getenv("HTTP_ADDR") != "" {
		main()
		return
	}
	gin.DefaultWriter, gin.DefaultErrorWriter = io.Discard, io.Discard
	os.Exit(m.Run())
}

func inMemory(t *testing.T) (*guard.Guard, *gin.Engine) {
	locks, err := guard.New(memstore.New(), guard.Observe(otelx.New()))
	require.NoError(t, err)
	return locks, newRouter(locks, gin.Accounts{"ann": "secret"})
}

func annsRequest(t *testing.T, url string) *http.Request {
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, http.NoBody)
	require.NoError(t, err)
	r.Header = http.Header{"Idempotency-Key": {"k"}, "Accept-Encoding": {"gzip"}}
	r.SetBasicAuth("ann", "secret")
	return r
}

func post(t *testing.T, router *gin.Engine, path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	router.ServeHTTP(w, annsRequest(t, path))
	return w
}

func TestAPanicGives500AndAnErrorItsStatus(t *testing.T) {
	_, router := inMemory(t)
	router.POST("/panic", func(*gin.Context) { panic("a bug") })
	router.POST("/declined", func(c *gin.Context) { c.Error(errDeclined) })
	assert.Equal(t, http.StatusInternalServerError, post(t, router, "/panic").Code)
	assert.Equal(t, http.StatusPaymentRequired, post(t, router, "/declined").Code)
}

func TestADeclinedCardIsReplayedAsDeclined(t *testing.T) {
	_, router := inMemory(t)
	for _, replayed := range []string{"", "true"} {
		w := post(t, router, "/orders/42/pay?card=expired")
		assert.Equal(t, http.StatusPaymentRequired, w.Code)
		assert.JSONEq(t, `{"error":"card declined"}`, w.Body.String())
		assert.Equal(t, replayed, w.Header().Get("Idempotent-Replayed"))
	}
}

func TestAPaymentThatAShutdownCutsHasAnUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks, router := inMemory(t)
		time.AfterFunc(time.Millisecond, func() {
			drain, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			locks.Shutdown(drain)
		})
		w := post(t, router, "/orders/42/pay")
		assert.Equal(t, http.StatusInternalServerError, w.Code)
		assert.Equal(t, 1, strings.Count(w.Body.String(), `"code":"lost"`), w.Body.String())
	})
}

func TestTheLockIsInTheTraceOfItsRequest(t *testing.T) {
	recorder := tracetest.NewSpanRecorder()
	otel.SetTracerProvider(trace.NewTracerProvider(trace.WithSpanProcessor(recorder)))
	_, router := inMemory(t)
	post(t, router, "/orders/42/pay?card=expired")
	spans := map[string]trace.ReadOnlySpan{}
	for _, span := range recorder.Ended() {
		spans[span.Name()] = span
	}
	require.Contains(t, spans, "POST /orders/:id/pay")
	require.Contains(t, spans, "lock order")
	assert.Equal(t, spans["POST /orders/:id/pay"].SpanContext(), spans["lock order"].Parent())
}

func TestSIGTERMLetsAPaymentFinishAndExportsItsSpans(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, listener.Close())
	addr := listener.Addr().String()
	service := proc.UseChild(t, proc.Command{
		Env:    []string{"REDIS_ADDR=" + redistest.Start(t).Addr(), "HTTP_ADDR=" + addr, "SHOP_USER=ann", "SHOP_PASSWORD=secret"},
		Stderr: t.Output(),
	})
	require.Eventually(t, func() bool {
		conn, err := net.Dial("tcp", addr)
		return err == nil && conn.Close() == nil
	}, time.Minute, 10*time.Millisecond)

	request, status := annsRequest(t, "http://"+addr+"/orders/42/pay"), make(chan int, 1)
	go func() {
		defer close(status)
		response, err := http.DefaultClient.Do(request)
		if assert.NoError(t, err) {
			defer response.Body.Close()
			status <- response.StatusCode
		}
	}()
	output := bufio.NewReader(service.Out)
	line, err := output.ReadString('\n')
	require.NoError(t, err)
	require.Equal(t, "payment began\n", line)
	require.NoError(t, service.Process.Signal(syscall.SIGTERM))
	assert.Equal(t, http.StatusCreated, <-status)
	rest, err := io.ReadAll(output)
	require.NoError(t, err)
	assert.Contains(t, string(rest), `"Name":"lock order"`)
	require.NoError(t, service.Wait())
}

package work

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"time"

	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/holdfast-go/holdfast/internal/bench/contest"
)

const (
	payPattern = "POST /orders/{" + contest.OrderWildcard + "}/pay"

	// payRequest takes the number of an order, which is also the idempotency key, padded to the length of a UUID.
	payRequest = "POST /orders/%d/pay HTTP/1.1\r\nHost: shop\r\n" +
		contest.CallerHeader + ": user-42\r\n" + contest.KeyHeader + ": %036[1]d\r\n" +
		"Content-Type: application/json\r\nContent-Length: 14\r\n\r\n" + `{"amount":100}`
)

var (
	receipt = bytes.Repeat([]byte("7"), 300) // It is the body of each response.
	orders  atomic.Int64                     // All sites share it, since they share the Redis.
)

// site is a web service with one route, which has a span of its own and a contestant's middleware.
type site struct {
	session

	web     *httptest.Server
	tracers *sdktrace.TracerProvider
}

// openSite samples every span. The spans are batched as in production, and then discarded.
func openSite(c contest.Contestant, env contest.Env, route string) (*site, error) {
	s := &site{tracers: sdktrace.NewTracerProvider(sdktrace.WithSampler(sdktrace.AlwaysSample()), sdktrace.WithBatcher(tracetest.NewNoopExporter()))}
	env.Tracers = s.tracers
	env.Meters = sdkmetric.NewMeterProvider(sdkmetric.WithReader(sdkmetric.NewManualReader()))
	var err error
	if s.session, err = start(c, env); err != nil {
		return nil, err
	}
	handler, err := s.mount(route, env)
	if err != nil {
		s.end()
		return nil, err
	}
	tracer, mux := s.tracers.Tracer("shop"), http.NewServeMux()
	mux.HandleFunc(payPattern, func(w http.ResponseWriter, r *http.Request) {
		ctx, span := tracer.Start(r.Context(), r.Pattern)
		defer span.End()
		handler.ServeHTTP(w, r.WithContext(ctx))
	})
	s.web = httptest.NewServer(mux)
	return s, nil
}

func (s *site) mount(route string, env contest.Env) (http.Handler, error) {
	if route == LockedRoute {
		return contest.LockRoute(s.Session, env, http.HandlerFunc(servePayment)), nil
	}
	once, ok := s.Session.(contest.Deduplicator)
	if !ok {
		return nil, fmt.Errorf("%s has no middleware for idempotency keys", s.Name)
	}
	return once.Deduplicate(http.HandlerFunc(servePayment)), nil
}

func servePayment(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusCreated)
	_, _ = w.Write(receipt)
}

func (s *site) close() {
	s.web.Close()
	s.end()
	_ = s.tracers.Shutdown(context.Background())
}

// customer is one connection to a site. It writes its requests itself, since the cost of an http.Client would
// be the same for all contestants, and would bring their ratios closer to 1.
type customer struct {
	conn    net.Conn
	answers *bufio.Reader
}

func (s *site) connect(deadline time.Time) (*customer, error) {
	dialer := net.Dialer{Deadline: deadline}
	conn, err := dialer.Dial("tcp", s.web.Listener.Addr().String())
	if err != nil {
		return nil, err
	}
	_ = conn.SetDeadline(deadline) // It fails only on a closed connection.
	return &customer{conn, bufio.NewReader(conn)}, nil
}

// pay sends a request for a new order, and fails unless the handler's response arrives whole.
func (c *customer) pay() error {
	if _, err := fmt.Fprintf(c.conn, payRequest, orders.Add(1)); err != nil {
		return err
	}
	response, err := http.ReadResponse(c.answers, nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	size, err := io.Copy(io.Discard, response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusCreated || size != int64(len(receipt)) {
		return fmt.Errorf("the answer was %s, with %d bytes", response.Status, size)
	}
	return nil
}

func (c *customer) close() { _ = c.conn.Close() }

package main

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/grpcguard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

var middlewareFeatures = []feature{
	{name: "`httpguard.New`", sizes: oneAndAHundredCalls, setUp: lockedRoute},
	{name: "`httpguard.JSON`", sizes: sizes("names", 1, 100), setUp: jsonRoute},
	{name: "`Idempotent`, a first request", sizes: oneAndAHundredCalls, setUp: idempotentRoute(true)},
	{name: "`Idempotent`, a replay", sizes: oneAndAHundredCalls, prepare: firstRequest, setUp: idempotentRoute(false)},
	{name: "`grpcguard.Method`", sizes: oneAndAHundredCalls, setUp: lockedMethod},
	{name: "`grpcguard.MethodAll`", sizes: sizes("names", 1, 100), setUp: methodWithManyLocks},
	{name: "`lockpage`, a first view", sizes: sizes("locks", 10, 1000), fill: holdMany, setUp: viewPage},
}

var response = []byte(strings.Repeat("x", 300))

// post sends a request with name in its headers through a middleware.
func post(middleware func(http.Handler) http.Handler, body string, runsHandler bool) call {
	type ranKey struct{}
	route := middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		*r.Context().Value(ranKey{}).(*bool) = true
		_, _ = w.Write(response)
	}))
	return func(ctx context.Context, name string) error {
		ran := false
		r, err := http.NewRequestWithContext(context.WithValue(ctx, ranKey{}, &ran), http.MethodPost, "/pay", strings.NewReader(body))
		if err != nil {
			return err
		}
		r.Header = http.Header{"Content-Type": {"application/json"}, "User": {"7"}, "Order": {name}, "Idempotency-Key": {name}}
		w := httptest.NewRecorder()
		route.ServeHTTP(w, r)
		return expect(runsHandler, ran, expect(http.StatusOK, w.Code, nil))
	}
}

func lockedRoute(_ context.Context, r *replica, _ int) (call, error) {
	return post(httpguard.New(r.locks.Class("order"), httpguard.Header("Order")), "{}", true), nil
}

func jsonRoute(_ context.Context, r *replica, n int) (call, error) {
	items := make([]string, n)
	for i := range items {
		items[i] = strconv.Itoa(i)
	}
	body, err := json.Marshal(items)
	return post(httpguard.JSON(r.locks, func(request *http.Request, items []string) ([]guard.Name, error) {
		return namesOf(r.locks, request.Header.Get("Order"), len(items)), nil
	}), string(body), true), err
}

func idempotentRoute(runsHandler bool) func(context.Context, *replica, int) (call, error) {
	return func(_ context.Context, r *replica, _ int) (call, error) {
		return post(httpguard.Idempotent(r.locks.Class("pay"), httpguard.Header("User"), time.Hour), "{}", runsHandler), nil
	}
}

func firstRequest(ctx context.Context, other *replica, name string, n int) error {
	request, err := idempotentRoute(true)(ctx, other, n)
	if err != nil {
		return err
	}
	return request(ctx, name)
}

// viewPage makes a new page for each view, since a page shares the store's answers among its viewers.
func viewPage(_ context.Context, r *replica, _ int) (call, error) {
	return func(ctx context.Context, _ string) error {
		page := lockpage.New(lockpage.Store(r.store), lockpage.Allow(func(*http.Request) bool { return true }))
		w := httptest.NewRecorder()
		page.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "/", http.NoBody))
		return expect(http.StatusOK, w.Code, nil)
	}, nil
}

type (
	healthRequest = grpc_health_v1.HealthCheckRequest
	healthServer  struct {
		grpc_health_v1.UnimplementedHealthServer
	}
)

func (healthServer) Check(context.Context, *healthRequest) (*grpc_health_v1.HealthCheckResponse, error) {
	return &grpc_health_v1.HealthCheckResponse{}, nil
}

const healthCheck = grpc_health_v1.Health_Check_FullMethodName

func lockedMethod(ctx context.Context, r *replica, _ int) (call, error) {
	return serveGRPC(ctx, r, grpcguard.Method(healthCheck, func(_ context.Context, request *healthRequest) (guard.Name, error) {
		return r.locks.Name(request.GetService()), nil
	}))
}

func methodWithManyLocks(ctx context.Context, r *replica, n int) (call, error) {
	return serveGRPC(ctx, r, grpcguard.MethodAll(healthCheck, func(_ context.Context, request *healthRequest) ([]guard.Name, error) {
		return namesOf(r.locks, request.GetService(), n), nil
	}))
}

// serveGRPC returns a call that sends its name to a server with that rule.
func serveGRPC(ctx context.Context, r *replica, rule grpcguard.Rule) (call, error) {
	rules, err := grpcguard.New(rule)
	if err != nil {
		return nil, err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	server := grpc.NewServer(rules.ServerOptions()...)
	grpc_health_v1.RegisterHealthServer(server, healthServer{})
	go func() { _ = server.Serve(listener) }() // The calls would fail too.
	r.atClose(server.Stop)
	conn, err := grpc.NewClient(listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return nil, err
	}
	r.atClose(func() { _ = conn.Close() })
	client := grpc_health_v1.NewHealthClient(conn)
	return func(ctx context.Context, name string) error {
		_, err := client.Check(ctx, &healthRequest{Service: name})
		return err
	}, nil
}

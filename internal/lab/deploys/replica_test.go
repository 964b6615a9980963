package deploys_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/test/bufconn"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/grpcguard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

const (
	lockedMethod = testpb.TestService_UnaryCall_FullMethodName
	drainLimit   = 25 * time.Second
)

var routes = []string{
	"/plain", "/locked", "/idempotent", "/gateway",
	testpb.TestService_EmptyCall_FullMethodName, lockedMethod, testpb.TestService_StreamingInputCall_FullMethodName,
}

// recipe is how a replica stops.
type recipe struct {
	track    bool
	gateway  bool // One route forwards to the gRPC server.
	inOrder  bool // The gRPC server is stopped after the HTTP server.
	shutdown func(*guard.Guard, context.Context, ...func(context.Context) error) error
}

// replica is one process, with the clients' connections to it.
type replica struct {
	testpb.UnimplementedTestServiceServer
	fleet    *fleet
	locks    *guard.Guard
	web      *http.Server
	rpc      *grpc.Server
	stopping atomic.Bool

	webClient *http.Client
	rpcClient *grpc.ClientConn
}

func (f *fleet) start() *replica {
	locks, err := guard.New(f.store)
	require.NoError(f.t, err)
	p := &replica{fleet: f, locks: locks}
	p.serveHTTP(bufconn.Listen(4 << 10))
	p.serveGRPC(bufconn.Listen(4 << 10))
	return p
}

func (p *replica) stop() {
	p.stopping.Store(true)
	drain, cancel := context.WithTimeout(context.Background(), drainLimit)
	defer cancel()
	stopGRPC := func(context.Context) error { p.rpc.GracefulStop(); return nil }
	stops := []func(context.Context) error{p.web.Shutdown, stopGRPC}
	if p.fleet.recipe.inOrder {
		stops = []func(context.Context) error{func(ctx context.Context) error { return errors.Join(p.web.Shutdown(ctx), stopGRPC(ctx)) }}
	}
	assert.NoError(p.fleet.t, p.fleet.recipe.shutdown(p.locks, drain, stops...))
	p.web.Close() // The process exits.
	p.rpc.Stop()
}

func (p *replica) request(id string) *request {
	r, _ := p.fleet.requests.Load(id)
	return r.(*request)
}

// accept is the first code that sees a request. Its delay stands for all that comes before Track.
func (p *replica) accept(id string) {
	r := p.request(id)
	r.accepted.Store(true)
	time.Sleep(r.delay)
}

// handle takes two locks in turn.
func (p *replica) handle(ctx context.Context, id string) error {
	r := p.request(id)
	for _, n := range []guard.Name{p.locks.Name("order", r.order), p.locks.Name("account", r.account)} {
		err := guard.Do(ctx, n, func(ctx context.Context) error {
			time.Sleep(r.work)
			return ctx.Err()
		})
		if err != nil {
			return err
		}
		r.steps.Add(1)
	}
	return nil
}

func (p *replica) serveHTTP(port *bufconn.Listener) {
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := p.handle(r.Context(), r.Header.Get("Idempotency-Key")); err != nil {
			httpguard.Error(w, r, err)
		}
	})
	lock := httpguard.New(p.locks.Class("user"), httpguard.Header("User"), httpguard.MaxWait(drainLimit))
	once := httpguard.Idempotent(p.locks.Class("payment"), httpguard.Header("User"), time.Hour)
	mux := http.NewServeMux()
	mux.Handle("/plain", handler)
	mux.Handle("/locked", lock(handler))
	mux.Handle("/idempotent", http.TimeoutHandler(once(lock(handler)), drainLimit, ""))
	mux.HandleFunc("/gateway", func(w http.ResponseWriter, r *http.Request) {
		if !p.fleet.recipe.gateway {
			handler(w, r)
		} else if err := p.invoke(r.Context(), lockedMethod, p.request(r.Header.Get("Idempotency-Key"))); err != nil {
			w.WriteHeader(http.StatusBadGateway)
		}
	})
	var router http.Handler = mux
	if p.fleet.recipe.track {
		router = httpguard.Track(p.locks)(mux)
	}
	p.web = &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p.accept(r.Header.Get("Idempotency-Key"))
		router.ServeHTTP(w, r)
	})}
	go p.web.Serve(port)
	p.webClient = &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return port.DialContext(ctx) },
	}}
	p.fleet.t.Cleanup(p.webClient.CloseIdleConnections)
}

func idOf(ctx context.Context) string { return metadata.ValueFromIncomingContext(ctx, "id")[0] }

func (p *replica) serveGRPC(port *bufconn.Listener) {
	rules, err := grpcguard.New(grpcguard.Metadata(lockedMethod, p.locks.Class("user"), "user").MaxWait(drainLimit))
	require.NoError(p.fleet.t, err)
	opts := []grpc.ServerOption{
		grpc.ChainUnaryInterceptor(func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
			p.accept(idOf(ctx))
			return next(ctx, req)
		}),
		grpc.ChainStreamInterceptor(func(srv any, ss grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
			p.accept(idOf(ss.Context()))
			return next(srv, ss)
		}),
	}
	if p.fleet.recipe.track {
		opts = append(opts, grpc.ChainUnaryInterceptor(grpcguard.TrackUnary(p.locks)), grpc.ChainStreamInterceptor(grpcguard.TrackStream(p.locks)))
	}
	p.rpc = grpc.NewServer(append(opts, rules.ServerOptions()...)...)
	testpb.RegisterTestServiceServer(p.rpc, p)
	go p.rpc.Serve(port)
	p.rpcClient, err = grpc.NewClient("passthrough:replica", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return port.DialContext(ctx) }))
	require.NoError(p.fleet.t, err)
	p.fleet.t.Cleanup(func() { p.rpcClient.Close() })
}

func (p *replica) EmptyCall(ctx context.Context, _ *testpb.Empty) (*testpb.Empty, error) {
	return &testpb.Empty{}, p.handle(ctx, idOf(ctx))
}

func (p *replica) UnaryCall(ctx context.Context, _ *testpb.SimpleRequest) (*testpb.SimpleResponse, error) {
	return &testpb.SimpleResponse{}, p.handle(ctx, idOf(ctx))
}

func (p *replica) StreamingInputCall(ss testpb.TestService_StreamingInputCallServer) error {
	if err := p.handle(ss.Context(), idOf(ss.Context())); err != nil {
		return err
	}
	return ss.SendAndClose(&testpb.StreamingInputCallResponse{})
}

func (p *replica) invoke(ctx context.Context, method string, r *request) error {
	return p.rpcClient.Invoke(metadata.AppendToOutgoingContext(ctx, "id", r.id, "user", r.order), method, &testpb.Empty{}, &testpb.Empty{})
}

// send is the client's side. On the wire, a stream of one empty message is the same as a unary call.
func (p *replica) send(r *request) error {
	ctx := p.fleet.t.Context()
	if strings.HasPrefix(r.route, "/grpc.") {
		return p.invoke(ctx, r.route, r)
	}
	post, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://replica"+r.route, http.NoBody)
	if err != nil {
		return err
	}
	post.Header = http.Header{"Idempotency-Key": {r.id}, "User": {r.order}}
	response, err := p.webClient.Do(post)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return nil
}

package billing_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/middleware/grpcguard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
	"github.com/holdfast-go/holdfast/otelx"
)

const (
	accounts     = 6
	refundMethod = "/billing.v1.Accounts/Refund"
)

// config is what a deploy gives a replica. All of the service's durations follow from the TTL.
type config struct {
	Name       string
	TTL, Every time.Duration
	Ledger     string // its URL
}

// service is one replica.
type service struct {
	config
	locks, accounts *guard.Guard
	client          *http.Client // for the ledger
	metrics         *sdkmetric.ManualReader
	log             *slog.Logger
}

// newService fails if the store does not answer, as a readiness check would.
func newService(ctx context.Context, c config, store guard.Store, client *http.Client) (*service, error) {
	s := &service{config: c, client: client, metrics: sdkmetric.NewManualReader(), log: slog.With("replica", c.Name)}
	telemetry := otelx.New(otelx.MeterProvider(sdkmetric.NewMeterProvider(sdkmetric.WithReader(s.metrics))),
		otelx.TracerProvider(sdktrace.NewTracerProvider()))
	var err error
	if s.locks, err = guard.New(store, guard.TTL(c.TTL), guard.Label(c.Name), guard.Observe(telemetry, guard.Log(s.log))); err != nil {
		return nil, err
	}
	s.accounts = s.locks.Class("account")
	_, _, err = guard.Holder(ctx, s.locks.Name("export"))
	return s, err
}

// run serves until stopping ends or a part ends by itself, and then shuts down as docs/production.md shows.
func (s *service) run(stopping context.Context, webPort, rpcPort net.Listener) error {
	rpc, err := s.rpcServer()
	if err != nil {
		return err
	}
	web := &http.Server{Handler: httpguard.Track(s.locks)(s.routes()), ReadHeaderTimeout: 10 * s.TTL}
	ctx := context.WithoutCancel(stopping)
	stopping, stop := context.WithCancelCause(stopping)
	defer stop(nil)
	var parts sync.WaitGroup
	start := func(name string, part func() error) {
		parts.Go(func() { stop(errors.Join(fmt.Errorf("%s has ended", name), part())) })
	}
	start("HTTP", func() error { return web.Serve(webPort) })
	start("gRPC", func() error { return rpc.Serve(rpcPort) })
	start("the job", func() error { return job.Run(ctx, s.locks.Name("invoices"), job.Every(s.Every), s.invoiceAll) })
	start("the leader", func() error { return guard.Lead(ctx, s.locks.Name("export"), s.export) })

	<-stopping.Done()
	drain, cancel := context.WithTimeout(ctx, s.TTL/3) // Some runs take longer.
	defer cancel()
	if err := s.locks.ShutdownWith(drain, web.Shutdown, func(context.Context) error { rpc.GracefulStop(); return nil }); err != nil {
		s.log.Warn("shutdown", "error", err)
	}
	parts.Wait()
	return context.Cause(stopping)
}

func (s *service) routes() http.Handler {
	locked := httpguard.New(s.accounts, httpguard.Int("id"), httpguard.MaxWait(s.TTL/4))
	once := httpguard.Idempotent(s.locks.Class("payment"), httpguard.PathValue("id"), 24*time.Hour)
	mux := http.NewServeMux()
	mux.Handle("POST /accounts/{id}/credit", http.TimeoutHandler(locked(http.HandlerFunc(s.credit)), 2*s.TTL, ""))
	mux.Handle("POST /accounts/{id}/payment", http.TimeoutHandler(once(http.HandlerFunc(s.pay)), s.TTL, ""))
	mux.HandleFunc("GET /job", func(w http.ResponseWriter, r *http.Request) {
		info, err := job.Status(r.Context(), s.locks.Name("invoices"))
		reply(w, r, info, err)
	})
	mux.HandleFunc("GET /metrics", s.scrape)
	return mux
}

// book reads the balance and writes the next one, so only the account's lock and its fence keep that
// right. The ledger accepts a reference twice, and only an invoice looks whether it is booked already.
func (s *service) book(ctx context.Context, e entry) error {
	var account balance
	if err := s.callLedger(ctx, "read", e, &account); err != nil || account.Booked && e.Kind == invoice {
		return err
	}
	if err := sleep(ctx, s.TTL/25); err != nil {
		return err
	}
	e.Balance, e.By = account.Balance+1, s.Name
	return s.callLedger(ctx, "book", e, &e)
}

func (s *service) credit(w http.ResponseWriter, r *http.Request) {
	err := s.book(r.Context(), entry{Kind: credit, Account: r.PathValue("id"), Ref: r.FormValue("ref")})
	reply(w, r, "booked", err)
}

// pay writes no status if it has succeeded, and like many handlers none if it was cut short.
func (s *service) pay(w http.ResponseWriter, r *http.Request) {
	e := entry{Kind: payment, Account: r.PathValue("id"), Ref: r.Header.Get("Idempotency-Key")}
	err := guard.Do(r.Context(), s.accounts.Name(e.Account).Wait(s.TTL/4), func(ctx context.Context) error { return s.book(ctx, e) })
	switch {
	case errors.Is(err, guard.ErrHeld):
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusConflict)
	case err == nil, r.Context().Err() != nil, errors.Is(err, guard.ErrLost), errors.Is(err, guard.ErrUnavailable):
	default:
		httpguard.Error(w, r, err)
	}
}

func (s *service) rpcServer() (*grpc.Server, error) {
	rules, err := grpcguard.New(grpcguard.Metadata(refundMethod, s.accounts, "account").MaxWait(s.TTL / 4))
	if err != nil {
		return nil, err
	}
	serveRefund := func(ctx context.Context, _ any) (any, error) {
		md, _ := metadata.FromIncomingContext(ctx)
		return &emptypb.Empty{}, s.book(ctx, entry{Kind: refund, Account: md["account"][0], Ref: md["ref"][0]})
	}
	server := grpc.NewServer(grpc.ChainUnaryInterceptor(grpcguard.TrackUnary(s.locks), rules.UnaryServer()))
	server.RegisterService(&grpc.ServiceDesc{ServiceName: "billing.v1.Accounts", Methods: []grpc.MethodDesc{{
		MethodName: "Refund",
		Handler: func(_ any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
			var in emptypb.Empty
			if err := decode(&in); err != nil {
				return nil, err
			}
			return intercept(ctx, &in, &grpc.UnaryServerInfo{FullMethod: refundMethod}, serveRefund)
		},
	}}}, nil)
	return server, rules.Check(server)
}

// invoiceAll goes on after an account that fails, and reports that in its own words.
func (s *service) invoiceAll(ctx context.Context, due time.Time) error {
	failed := 0
	for i := range accounts {
		e := entry{Kind: invoice, Account: strconv.Itoa(i), Ref: dueRef(due)}
		if guard.Do(ctx, s.accounts.Name(e.Account).Wait(2*s.TTL), func(ctx context.Context) error { return s.book(ctx, e) }) != nil {
			failed++
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d accounts were not invoiced", failed)
	}
	if due.UnixNano()/int64(s.Every)%3 == 0 {
		return s.remind(ctx)
	}
	return nil
}

// remind has more customers than fit into its own timeout, which often ends during the request for a lock.
// The run has then failed, and must not be repeated.
func (s *service) remind(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.TTL/100)
	defer cancel()
	for customer := 0; ; customer++ {
		if err := guard.Do(ctx, s.locks.Name("reminder", strconv.Itoa(customer)), func(context.Context) error { return nil }); err != nil {
			return err
		}
	}
}

func dueRef(due time.Time) string { return due.UTC().Format(time.RFC3339Nano) }

// export has the ledger export its entries from the saved position on, for as long as this replica leads.
func (s *service) export(ctx context.Context) error {
	name := s.locks.Name("export")
	for ; ctx.Err() == nil; sleep(ctx, s.TTL/5) {
		from, _, err := guard.Load[int](ctx, name)
		b := batch{From: from, By: s.Name}
		if err == nil {
			err = s.callLedger(ctx, "export", b, &b)
		}
		if err == nil {
			err = guard.Save(ctx, name, 30*24*time.Hour, b.To)
		}
		if err != nil {
			s.log.Warn("export", "error", err)
		}
	}
	return nil
}

// scrape answers with the counters of jobs, under names such as "distributed_lock.job.runs failed".
func (s *service) scrape(w http.ResponseWriter, r *http.Request) {
	var collected metricdata.ResourceMetrics
	err := s.metrics.Collect(r.Context(), &collected)
	counters := map[string]int{}
	for _, scope := range collected.ScopeMetrics {
		for _, m := range scope.Metrics {
			sum, _ := m.Data.(metricdata.Sum[int64])
			for _, point := range sum.DataPoints {
				outcome, _ := point.Attributes.Value("distributed_lock.job.outcome")
				counters[m.Name+" "+outcome.AsString()] += int(point.Value)
			}
		}
	}
	reply(w, r, counters, err)
}

func reply(w http.ResponseWriter, r *http.Request, v any, err error) {
	if err == nil {
		err = json.NewEncoder(w).Encode(v)
	}
	if err != nil {
		httpguard.Error(w, r, err)
	}
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

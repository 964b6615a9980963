// This service has a locked route, a job, a leader and a consumer, and stops them all on SIGTERM.
package main

import (
	"context"
	"errors"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/redis/go-redis/v9"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/exporters/prometheus"
	"go.opentelemetry.io/otel/sdk/metric"
	"golang.org/x/sync/errgroup"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
	"github.com/holdfast-go/holdfast/otelx"
	"github.com/holdfast-go/holdfast/retry"
)

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	client := redis.NewClient(&redis.Options{Addr: os.Getenv("REDIS_ADDR")})
	defer client.Close() // The releases need it until the end.
	store, err := redisstore.New(client, redisstore.Prefix("shop-prod:"))
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	exporter, err := prometheus.New()
	if err != nil {
		return err
	}
	otel.SetMeterProvider(metric.NewMeterProvider(metric.WithReader(exporter)))
	mux.Handle("GET /metrics", promhttp.Handler())
	locks, err := guard.New(store, guard.Observe(otelx.New(), guard.Log(nil)))
	if err != nil {
		return err
	}
	if err := locks.Check(context.Background()); retry.IsPermanent(err) {
		return err // The store is unfit for locks, or refuses the login.
	} else if err != nil {
		log.Print(err) // The store is unavailable for now, which must not keep the service from starting.
	}
	orders := locks.Class("order")
	mux.Handle("POST /orders/{id}/pay", httpguard.New(orders, httpguard.Int("id"))(http.HandlerFunc(pay)))
	return serve(locks, &http.Server{Addr: os.Getenv("HTTP_ADDR"), Handler: mux, ReadHeaderTimeout: 5 * time.Second})
}

func serve(locks *guard.Guard, server *http.Server) error {
	ctx := context.Background() // The work must not get the signal's context, which would cancel it at once.
	stopping, stop := signal.NotifyContext(ctx, syscall.SIGTERM, os.Interrupt)
	var parts errgroup.Group // golang.org/x/sync/errgroup
	start := func(part func() error) {
		parts.Go(func() error {
			defer stop() // A part that ends by itself stops the others.
			if err := part(); !errors.Is(err, guard.ErrClosed) && !errors.Is(err, http.ErrServerClosed) {
				return err
			}
			return nil
		})
	}
	server.Handler = httpguard.Track(locks)(server.Handler)
	start(server.ListenAndServe)
	start(func() error { return job.Run(ctx, locks.Name("billing"), job.Every(billEvery), billAll(locks)) })
	start(func() error { return guard.Lead(ctx, locks.Name("reconciler"), reconcile) })
	start(func() error { return consume(stopping, locks, shipments{}) })

	<-stopping.Done()
	stop() // A second signal ends the process at once.

	// Kubernetes sends SIGKILL after 30 s. Work that is cancelled at 25 s has time to release its locks and to answer.
	drain, cancel := context.WithTimeout(ctx, 25*time.Second)
	defer cancel()
	if err := locks.ShutdownWith(drain, server.Shutdown); err != nil {
		return err
	}
	return parts.Wait()
}

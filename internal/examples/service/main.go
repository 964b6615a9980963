// This service has a locked route, a job and a leader, and stops all three on SIGTERM.
package main

import (
	"context"
	"errors"
	"log"
	"net/http"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	client := redis.NewClient(&redis.Options{Addr: os.Getenv("REDIS_ADDR")})
	defer client.Close() // The releases need it until the end.
	store, err := redisstore.New(client)
	if err != nil {
		return err
	}
	locks, err := guard.New(store)
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.Handle("POST /orders/{id}/pay", httpguard.New(locks.Class("order"), httpguard.Int("id"))(http.HandlerFunc(pay)))
	server := &http.Server{Addr: os.Getenv("HTTP_ADDR"), Handler: mux, ReadHeaderTimeout: 5 * time.Second}

	// The work does not get the signal's context, which would cancel it at once.
	ctx := context.Background()
	stopping, stop := signal.NotifyContext(ctx, syscall.SIGTERM, os.Interrupt)
	defer stop()
	var parts sync.WaitGroup
	failures := make(chan error, 3)
	start := func(part func() error) {
		parts.Go(func() {
			defer stop() // A part that ends by itself stops the others.
			if err := part(); !errors.Is(err, guard.ErrClosed) && !errors.Is(err, http.ErrServerClosed) {
				failures <- err
			}
		})
	}
	start(server.ListenAndServe)
	start(func() error { return job.Run(ctx, locks.Name("billing"), job.Every(billEvery), billAll(locks)) })
	start(func() error { return guard.Lead(ctx, locks.Name("reconciler"), reconcile) })

	<-stopping.Done()
	stop() // A second signal ends the process at once.

	// Kubernetes sends SIGKILL after 30 s. Work that is cancelled at 25 s has time to release its
	// locks, and to send its answers.
	drain, cancel := context.WithTimeout(ctx, 25*time.Second)
	defer cancel()
	answers, cancel := context.WithTimeout(ctx, 28*time.Second)
	defer cancel()
	served := make(chan error)
	go func() { served <- server.Shutdown(answers) }()
	if err := errors.Join(locks.Shutdown(drain), <-served); err != nil {
		return err
	}
	parts.Wait()
	close(failures)
	return <-failures
}

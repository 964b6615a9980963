// A Deployment of which one pod reconciles, always the same one while it lives. Every pod knows
// the leader's address, and a new leader resumes where the last one stopped.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/trace"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/otelx"
	"github.com/holdfast-go/holdfast/retry"
)

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	store, err := redisstore.New(redis.NewClient(&redis.Options{Addr: os.Getenv("REDIS_ADDR")}))
	if err != nil {
		return err
	}
	locks, err := guard.New(store, guard.Observe(otelx.New()), guard.Label(os.Getenv("POD_ADDR"))) // Followers read the label.
	if err != nil {
		return err
	}
	if err := locks.Check(ctx); retry.IsPermanent(err) {
		return err // The store is unfit for locks, or refuses the login.
	} else if err != nil {
		log.Print(err) // The store is unavailable for now, which must not keep the service from starting.
	}
	name := locks.Name("reconciler")
	var follower sync.WaitGroup
	follower.Go(func() { follow(ctx, name) })
	defer follower.Wait()
	defer stop()

	err = guard.Lead(ctx, name, func(ctx context.Context) error { return lead(ctx, name) })
	if err != nil && ctx.Err() == nil { // a pod that never led has an error after SIGTERM, too
		return err
	}
	return locks.Close(context.Background()) // so that nobody waits for the turn of a pod that is gone
}

// follow logs the leader's address, which is empty while nobody leads. A service would forward
// requests to it.
func follow(ctx context.Context, name guard.Name) {
	for leader, err := range guard.WatchHolder(ctx, name) {
		if err == nil {
			log.Printf("the leader is at %q", leader.Holder)
		} else if ctx.Err() == nil {
			log.Print(err)
		}
	}
}

// lead works until SIGTERM, or until the leadership is lost. The next leader repeats a step whose
// position was not saved, so steps must be safe to repeat.
func lead(ctx context.Context, name guard.Name) error {
	defer fmt.Println(os.Getpid(), "ends") // The next pod leads once this function has returned.
	for {
		err := resume(ctx, name)
		if ctx.Err() != nil || retry.IsPermanent(err) {
			return err
		}
		log.Print(err) // To return a passing error would end Lead.
		time.Sleep(time.Second)
	}
}

// resume works from the saved position on, until the first error.
func resume(ctx context.Context, name guard.Name) error {
	position, _, err := guard.Load[int64](ctx, name)
	if err != nil {
		return err
	}
	fmt.Println(os.Getpid(), "leads from", position)
	for {
		if position, err = pass(ctx, name, position); err != nil {
			return err
		}
	}
}

// pass does one step and saves its position, in a trace of its own. Without WithNewRoot, the whole term would be one
// trace, with one sampling decision. The link leads to the span of the term.
func pass(ctx context.Context, name guard.Name, position int64) (int64, error) {
	ctx, span := otel.Tracer("reconciler").Start(ctx, "reconcile", trace.WithNewRoot(), trace.WithLinks(trace.LinkFromContext(ctx)))
	defer span.End()
	next, err := reconcile(ctx, position)
	if err != nil {
		return position, err
	}
	return next, guard.Save(ctx, name, 30*24*time.Hour, next)
}

// reconcile stands for one step of the work, and returns the next position.
func reconcile(ctx context.Context, position int64) (int64, error) {
	select {
	case <-ctx.Done():
		return position, context.Cause(ctx)
	case <-time.After(100 * time.Millisecond):
		return position + 1, nil
	}
}

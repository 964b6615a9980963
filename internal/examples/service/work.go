package main

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/holdfast-go/holdfast/guard"
)

// billEvery is short, so that a run can be watched.
const billEvery = time.Second

func pay(w http.ResponseWriter, r *http.Request) {
	if step(r.Context(), "payment") == nil {
		w.WriteHeader(http.StatusCreated)
	}
}

// billAll returns a job that locks one account after the other.
func billAll(locks *guard.Guard) func(context.Context, time.Time) error {
	return func(ctx context.Context, _ time.Time) error {
		for _, account := range []string{"a", "b", "c"} {
			err := guard.Do(ctx, locks.Name("account", account), func(ctx context.Context) error { return step(ctx, "account "+account) })
			if err != nil {
				return err
			}
		}
		return nil
	}
}

func reconcile(ctx context.Context) error {
	fmt.Println("term began")
	<-ctx.Done()
	fmt.Println("term ended")
	return nil
}

// shipments stands for a queue that is never empty.
type shipments struct{}

func (shipments) Receive(ctx context.Context) (string, error) { return "shipment", ctx.Err() }

func (shipments) Handle(ctx context.Context, message string) error { return step(ctx, message) }

// step stands for work that takes a second.
func step(ctx context.Context, what string) error {
	fmt.Println(what, "began")
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(time.Second):
		fmt.Println(what, "ended")
		return nil
	}
}

package casstore

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/cas"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

const (
	// lateAnswer lets a backend that obeys its context report its own error.
	lateAnswer = 50 * time.Millisecond

	// While maxStuck calls in a row are ignoring their context, one begins in each stuckPause. Otherwise
	// a long outage would fill the memory with goroutines.
	maxStuck   = 1024
	stuckPause = time.Second
)

var (
	errIgnored = errors.New("the backend has not returned")
	errStuck   = fmt.Errorf("the last %d calls of the backend have not returned", maxStuck)
)

// operation is the history of one kind of request.
type operation struct {
	access storekit.Access
	stuck  atomic.Int64              // calls that have outlasted their context, since the last one that returned
	began  atomic.Pointer[time.Time] // of the last call that began despite maxStuck
}

func (op *operation) admits() bool {
	if op.stuck.Load() < maxStuck {
		return true
	}
	last := op.began.Load()
	return (last == nil || time.Since(*last) >= stuckPause) && op.began.CompareAndSwap(last, new(time.Now()))
}

// run calls the backend, and turns its panic into an error. If somebody depends on it, run returns soon after
// ctx ends whatever the backend does.
func run[T any](ctx context.Context, op *operation, call func() (T, error)) (zero T, err error) {
	if !op.admits() {
		return zero, errStuck
	}
	var result T
	contained := func() error {
		var counted sync.Once
		stop := context.AfterFunc(ctx, func() { counted.Do(func() { op.stuck.Add(1) }) })
		err := storekit.Call("the backend panicked", func() (err error) {
			result, err = call()
			return err
		})
		stop()
		counted.Do(func() {}) // The call must not be counted after the reset.
		op.stuck.Store(0)
		return err
	}
	if cas.Unattended(ctx) {
		err = contained()
	} else {
		err = await(ctx, contained)
	}
	switch {
	case err == nil:
		op.access.Accepted()
		return result, nil
	case errors.Is(err, ErrSetup) && !op.access.Passing(): // Package cas marks an outage itself.
		err = op.access.Refused(err)
	}
	return zero, err
}

func await(ctx context.Context, call func() error) error {
	done := make(chan error, 1)
	go func() { done <- call() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return err
	case <-time.After(lateAnswer):
		return errIgnored
	}
}

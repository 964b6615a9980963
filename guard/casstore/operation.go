package casstore

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

const (
	// lateAnswer lets a backend that obeys its context report its own error.
	lateAnswer = 50 * time.Millisecond

	// After maxStuck calls in a row have ignored their context, one begins in each stuckPause. Otherwise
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
	stuck  atomic.Int64              // calls that were abandoned since the last one that returned in time
	began  atomic.Pointer[time.Time] // of the last call that began despite maxStuck
}

func (op *operation) admits() bool {
	if op.stuck.Load() < maxStuck {
		return true
	}
	last := op.began.Load()
	return (last == nil || time.Since(*last) >= stuckPause) && op.began.CompareAndSwap(last, new(time.Now()))
}

// run calls the backend on a goroutine of its own, and returns soon after ctx ends whatever the backend does.
func run[T any](ctx context.Context, op *operation, call func() (T, error)) (zero T, _ error) {
	if !op.admits() {
		return zero, errStuck
	}
	var result T
	done := make(chan error, 1)
	go func() {
		done <- storekit.Call("the backend panicked", func() (err error) {
			result, err = call()
			return err
		})
	}()
	var err error
	select {
	case err = <-done:
	case <-ctx.Done():
		select {
		case err = <-done:
		case <-time.After(lateAnswer):
			op.stuck.Add(1)
			return zero, errIgnored
		}
	}
	switch op.stuck.Store(0); {
	case err == nil:
		op.access.Accepted()
		return result, nil
	case errors.Is(err, ErrSetup) && !op.access.Passing(): // Package cas marks an outage itself.
		err = op.access.Refused(err)
	}
	return zero, err
}

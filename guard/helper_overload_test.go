package guard_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/peak"
)

// passedAfter is how long a call with [peak.Timeout] has waited when the tests let its turn come. It is too late then.
const passedAfter = peak.Timeout - 80*time.Millisecond

func workFor(d time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		select {
		case <-time.After(d):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// overloadUntilCollapse sends calls with these options for the name "x". It returns an exclusive holder that nobody
// waits for, and that keeps the queue from being removed.
func overloadUntilCollapse(t *testing.T, g *guard.Guard, options ...guard.Option) *guard.Lock {
	t.Helper()
	var calls sync.WaitGroup
	defer calls.Wait()
	for range 350 {
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), peak.Timeout)
			defer cancel()
			_ = guard.Do(ctx, g.With(options...).Name("x"), workFor(peak.Work))
		})
		time.Sleep(17 * time.Millisecond)
	}
	holder, err := guard.Acquire(t.Context(), g.Name("x"))
	assert.NoError(t, err)
	return holder
}

// timedCall is a call with [peak.Timeout] on a goroutine of its own. Read its fields after wait.
type timedCall struct {
	ran  bool
	took time.Duration
	err  error
	wait func()
}

// startTimedCall returns once the call waits or works.
func startTimedCall(ctx context.Context, n guard.Name, work time.Duration) *timedCall {
	var done sync.WaitGroup
	c, began := &timedCall{wait: done.Wait}, time.Now()
	done.Go(func() {
		ctx, cancel := context.WithTimeoutCause(ctx, peak.Timeout, peak.ErrTimeout)
		defer cancel()
		c.err = guard.Do(ctx, n, func(ctx context.Context) error {
			c.ran = true
			return workFor(work)(ctx)
		})
		c.took = time.Since(began)
	})
	synctest.Wait()
	return c
}

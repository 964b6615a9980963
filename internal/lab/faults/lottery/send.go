package lottery

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
)

// This file takes a request over a wire to the store in memory, and its answer back. A request that nobody waits for
// any more may still arrive.

// copyAfter is how long a wire that repeats requests waits for a stalled connection.
const copyAfter = 25 * time.Millisecond

var (
	errNoAnswer = fmt.Errorf("%w: no answer", guard.ErrUnavailable)
	errStalled  = fmt.Errorf("%w: the connection was given up", guard.ErrUnavailable)
)

// answer is what the store has returned.
type answer[T any] struct {
	v   T
	err error
}

func send[T any](ctx context.Context, w *wire, do func(context.Context) (T, error)) (T, error) {
	return sendWithin(ctx, w, answerLimit, do)
}

// sendWithin is send, but waits only for patience if its connection is stalled.
func sendWithin[T any](ctx context.Context, w *wire, patience time.Duration, do func(context.Context) (T, error)) (none T, err error) {
	there, back, err := w.delays()
	if err != nil {
		return none, err
	}
	answered := make(chan answer[T], 2) // A stalled connection may be closed before its answer comes.
	if there > 0 || back > 0 {
		go delay(context.WithoutCancel(ctx), there, back, do, answered)
		return await(ctx, answered, answerLimit, errNoAnswer)
	}
	stall := w.catch()
	if stall == nil {
		return do(ctx)
	}
	go carry(context.WithoutCancel(ctx), stall, do, answered)
	return await(ctx, answered, patience, errStalled)
}

// delay takes a request to the store and its answer back, unless the network gives up first.
func delay[T any](ctx context.Context, there, back time.Duration, do func(context.Context) (T, error), answered chan<- answer[T]) {
	if there > lateLimit {
		return
	}
	time.Sleep(there)
	v, err := do(ctx)
	if back > lateLimit {
		return
	}
	time.Sleep(back)
	answered <- answer[T]{v, err}
}

// carry holds a request or its answer back until the stall ends.
func carry[T any](ctx context.Context, s *stalledRequest, do func(context.Context) (T, error), answered chan<- answer[T]) {
	var a answer[T]
	if s.direction == link.ToClient {
		a.v, a.err = do(ctx)
	}
	select {
	case <-s.closed:
		answered <- answer[T]{err: errStalled}
		<-s.ended
	case <-s.ended:
	}
	switch {
	case s.reset:
		a = answer[T]{err: errStalled}
	case s.direction == link.ToServer:
		a.v, a.err = do(ctx)
	}
	answered <- a
}

// await returns the first answer, or overdue after limit.
func await[T any](ctx context.Context, answered <-chan answer[T], limit time.Duration, overdue error) (none T, err error) {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case a := <-answered:
		return a.v, a.err
	case <-ctx.Done():
		return none, context.Cause(ctx)
	case <-timer.C:
		return none, overdue
	}
}

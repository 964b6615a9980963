package guard

import (
	"context"
	"fmt"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/retry"
)

// A waiter fills its size class too. One more word would cost 16 bytes for each call that waits.
func TestAWaiterStaysInItsSizeClass(t *testing.T) {
	assert.LessOrEqual(t, int(reflect.TypeFor[waiter]().Size()), 128)
}

// The waiters of these tests have a demand and a queue, but no call and no store to ask.

var (
	errNotifyingHolder = &HeldError{Name: "x", Holder: "rival", Wake: make(chan struct{})}
	errPolledHolder    = &HeldError{Name: "x", Holder: "rival"}
	errStoreIsDown     = fmt.Errorf("%w: connection refused", ErrUnavailable)
)

// loneWaiter returns the only waiter of a queue whose first request has got answer, or is still in flight if that is nil.
func loneWaiter(ctx context.Context, t *testing.T, answer error, opts ...Option) *waiter {
	t.Helper()
	g, err := New(struct{ Store }{}, opts...)
	require.NoError(t, err)
	now := time.Now()
	d := &demand{guard: g, name: "x", ctx: ctx, began: now, plan: plainLock, wait: g.policy.wait}
	q := &queue{core: g.core, name: "x", requests: requestCount{sent: 1}}
	q.acquisition = &acquisition{request: d.request("owner"), inFlight: answer == nil, sentAt: now, silent: now}
	if answer != nil {
		q.recordAnswer(answer)
	}
	w := newWaiter(d, q, requestCount{})
	w.position = q.waiting.PushBack(nil)
	return w
}

// advanceToTheEnd plays the caller, and a store that repeats its first answer. It returns nil once w needs a
// notification to go on.
func advanceToTheEnd(w *waiter) error {
	w.guard.mu.Lock()
	defer w.guard.mu.Unlock()
	q, acq := w.queue, w.queue.acquisition
	deadline, _ := w.ctx.Deadline()
	for {
		next, err := w.advance()
		if err != nil {
			return err
		}
		next = earliest(earliest(next, deadline), acq.due)
		if next.IsZero() {
			return nil
		}
		time.Sleep(time.Until(next))
		synctest.Wait() // The context's timer may be due at the same instant.
		if reached(acq.due) {
			acq.due, acq.sentAt = time.Time{}, time.Now()
			q.requests.sent++
			q.recordAnswer(acq.answer)
		}
	}
}

func TestAWaiterDecidesWhenItsWaitEnds(t *testing.T) {
	threeAttempts := retry.Constant(time.Second).Attempts(3)
	const twoPauses = 2 * (time.Second + pauseMargin)
	for name, row := range map[string]struct {
		answer   error
		options  []Option
		deadline time.Duration

		want     error // It is nil if the wait goes on.
		after    time.Duration
		requests int
	}{
		"no limit behind a holder": {
			answer: errNotifyingHolder, requests: 1,
		},
		"Wait behind a holder": {
			answer: errNotifyingHolder, options: []Option{Wait(time.Minute)},
			want: ErrHeld, after: time.Minute, requests: 1,
		},
		"a deadline before the end of Wait": {
			answer: errNotifyingHolder, options: []Option{Wait(time.Minute)}, deadline: time.Second,
			want: context.DeadlineExceeded, after: time.Second, requests: 1,
		},
		"WaitBy behind a holder that notifies": {
			answer: errNotifyingHolder, options: []Option{WaitBy(threeAttempts)},
			want: ErrHeld, after: twoPauses, requests: 2,
		},
		"Backoff behind a holder that notifies": {
			answer: errNotifyingHolder, options: []Option{Backoff(threeAttempts)}, requests: 1,
		},
		"WaitBy behind a holder that is polled": {
			answer: errPolledHolder, options: []Option{WaitBy(threeAttempts)},
			want: ErrHeld, after: twoPauses, requests: 3,
		},
		"an extra attempt before Wait ends a pause": {
			answer: errPolledHolder, options: []Option{WaitBy(retry.Constant(time.Hour)), Wait(time.Minute)},
			want: ErrHeld, after: time.Minute, requests: 2,
		},
		"no limit in an outage": {
			answer: errStoreIsDown, want: errStoreIsDown, after: outageLimit, requests: 1,
		},
		"a late deadline in an outage": {
			answer: errStoreIsDown, deadline: time.Hour,
			want: errStoreIsDown, after: time.Hour, requests: 1,
		},
		"Backoff in an outage": {
			answer: errStoreIsDown, options: []Option{Backoff(threeAttempts)},
			want: errStoreIsDown, after: twoPauses, requests: 3,
		},
		"NoWait on a silent store": {
			options: []Option{NoWait()}, want: ErrUnavailable, after: tryLimit, requests: 1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx := t.Context()
				if row.deadline > 0 {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, row.deadline)
					defer cancel()
				}
				w := loneWaiter(ctx, t, row.answer, row.options...)

				assert.ErrorIs(t, advanceToTheEnd(w), row.want)
				assert.Equal(t, row.after, time.Since(w.began))
				assert.Equal(t, row.requests, w.queue.requests.sent)
				assert.True(t, w.isQueued(), "only its caller withdraws the call")
			})
		})
	}
}

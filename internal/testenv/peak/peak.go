// Package peak sends a seeded stream of calls to one lock, in virtual time, and records what becomes of each.
package peak

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
)

// A call has this work and this timeout, unless its [Load] changes them.
const (
	Work    = 100 * time.Millisecond
	Timeout = 2 * time.Second
)

// ErrTimeout is the cause of a context that has reached its deadline.
var ErrTimeout = errors.New("peak: the caller has no more time")

// Call is one arrival.
type Call struct {
	At      time.Duration // It arrives this long after the start.
	Replica int
	Takes   time.Duration
	Timeout time.Duration  // The context has no deadline if this is 0.
	Tail    time.Duration  // The work ignores its context for this last part of Takes.
	Options []guard.Option // They apply to this call alone.
}

func (c Call) work(ctx context.Context) error {
	if c.Tail < c.Takes {
		select {
		case <-time.After(c.Takes - c.Tail):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	time.Sleep(c.Tail)
	return nil
}

// Verb runs work under the lock n.
type Verb func(ctx context.Context, n guard.Name, work func(context.Context) error) error

// Load is a Poisson process of calls.
type Load struct {
	Times    float64       // It is the rate, as a multiple of what one holder at a time can serve with [Work].
	Replicas int           // The default is 3.
	Lasts    time.Duration // The default is a minute.
	Timeout  time.Duration // The default is [Timeout].
	Burst    time.Duration // Every 20 s the rate is ten times the capacity for this long.

	Vary    func(*Call, *rand.Rand) // It may be nil.
	Store   func() guard.Store      // The default is a memstore.
	Options []guard.Option
}

func (l Load) calls() []Call {
	random := seeded.New().Rand
	var calls []Call
	for at := time.Duration(0); at < l.Lasts; {
		c := Call{At: at, Replica: random.IntN(l.Replicas), Takes: Work, Timeout: cmp.Or(l.Timeout, Timeout)}
		if l.Vary != nil {
			l.Vary(&c, random)
		}
		calls = append(calls, c)
		times := l.Times
		if at%(20*time.Second) < l.Burst {
			times = 10
		}
		at += 1 + time.Duration(random.ExpFloat64()*float64(Work)/times)
	}
	return calls
}

// Play makes the calls with verb, in a bubble of its own, and closes the Guards afterwards.
func (l Load) Play(t *testing.T, verb Verb) Result {
	t.Helper()
	var result Result
	synctest.Test(t, func(t *testing.T) {
		result = l.PlayInBubble(t, func(ctx context.Context, locks *guard.Guard, work func(context.Context) error) error {
			return verb(ctx, locks.Name("hot"), work)
		})
	})
	return result
}

// PlayInBubble is [Load.Play] for a test that has its own bubble, and names the lock itself.
func (l Load) PlayInBubble(t *testing.T, lock func(context.Context, *guard.Guard, func(context.Context) error) error) Result {
	t.Helper()
	l.Replicas, l.Lasts = cmp.Or(l.Replicas, 3), cmp.Or(l.Lasts, time.Minute)
	replicas := l.replicas(t)
	calls := l.calls()
	result := Result{Outcomes: make([]Outcome, len(calls)), lasted: l.Lasts}
	start := time.Now()
	var running sync.WaitGroup
	for i, c := range calls {
		time.Sleep(c.At - time.Since(start))
		running.Go(func() {
			ctx := t.Context()
			if c.Timeout > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeoutCause(ctx, c.Timeout, ErrTimeout)
				defer cancel()
			}
			o := &result.Outcomes[i]
			o.Call = c
			o.Err = lock(ctx, replicas[c.Replica].With(c.Options...), func(ctx context.Context) error {
				o.Ran, o.Began = true, time.Since(start)
				err := c.work(ctx)
				o.Finished = err == nil
				return err
			})
			o.Ended = time.Since(start)
		})
	}
	running.Wait()
	for _, locks := range replicas {
		assert.NoError(t, locks.Close(t.Context()))
	}
	return result
}

func (l Load) replicas(t *testing.T) []*guard.Guard {
	t.Helper()
	var store guard.Store = memstore.New()
	if l.Store != nil {
		store = l.Store()
	}
	replicas := make([]*guard.Guard, l.Replicas)
	for i := range replicas {
		locks, err := guard.New(store, l.Options...)
		require.NoError(t, err)
		replicas[i] = locks
	}
	return replicas
}

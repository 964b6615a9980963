package guard_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/cenkalti/backoff/v4"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/retry"
)

// script is what a store does over time, counted from start. A request meets the state at which it is sent.
type script struct {
	start   time.Time
	latency time.Duration
	outages []downtime
	held    bool // Another process holds the name throughout.
	polled  bool
}

type downtime struct{ from, until time.Duration }

const forEver = 1000 * time.Hour

func (s script) store() guard.Store {
	store := newFaults()
	store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
		now := time.Since(s.start)
		next := slices.IndexFunc(s.outages, func(d downtime) bool { return now < d.until })
		if s.latency > 0 { // Timers that are due at once can crash the race detector in a bubble.
			select {
			case <-time.After(s.latency):
			case <-ctx.Done():
				return guard.Lease{}, ctx.Err()
			}
		}
		switch {
		case next >= 0 && now >= s.outages[next].from:
			return guard.Lease{}, broken()
		case !s.held:
			return store.Store.Acquire(ctx, r)
		case s.polled:
			return guard.Lease{}, &guard.HeldError{}
		}
		wake := make(chan struct{})
		if next >= 0 { // A subscription breaks when the outage begins.
			closeAfter(wake, s.outages[next].from-time.Since(s.start))
		}
		return guard.Lease{}, &guard.HeldError{Wake: wake}
	}
	return store
}

// recoversNear reports whether the last request of a call that ends at this time may meet either state.
func (s script) recoversNear(at time.Duration) bool {
	return slices.ContainsFunc(s.outages, func(d downtime) bool { return (at - d.until).Abs() <= s.latency })
}

func closeAfter(c chan struct{}, d time.Duration) {
	if d <= 0 {
		close(c)
		return
	}
	time.AfterFunc(d, func() { close(c) })
}

type dice struct{ *rand.Rand }

func (d dice) upTo(most time.Duration) time.Duration { return 1 + time.Duration(d.Int64N(int64(most))) }

// script returns a free name in an outage, a held name in several outages, or a held name on a healthy store.
func (d dice) script() script {
	s := script{start: time.Now(), latency: []time.Duration{0, 2 * time.Millisecond, 40 * time.Millisecond}[d.IntN(3)]}
	switch d.IntN(3) {
	case 0:
		s.outages = []downtime{{0, d.upTo(45 * time.Second)}}
	case 1:
		s.held = true
		from := d.upTo(time.Second)
		for range d.IntN(4) {
			until := from + 100*time.Millisecond + d.upTo(3*time.Second)
			s.outages = append(s.outages, downtime{from, until})
			from = until + 2*time.Second + d.upTo(time.Second) // Every lone caller sees the store recover.
		}
		s.outages = append(s.outages, downtime{from, forEver})
	default:
		s.held, s.polled = true, d.IntN(2) == 0
	}
	return s
}

// policy returns a limited schedule without jitter, whose pauses last at most a second.
func (d dice) policy() retry.Policy {
	pause, limit := d.upTo(time.Second), d.upTo(5*time.Second)
	switch d.IntN(4) {
	case 0:
		return retry.Constant(pause).Attempts(1 + d.IntN(6))
	case 1:
		return retry.Exponential(pause/50, time.Second, 2).Attempts(1 + d.IntN(10))
	case 2:
		return retry.Constant(pause).Elapsed(limit)
	}
	return retry.From(func() backoff.BackOff {
		return backoff.NewExponentialBackOff(backoff.WithInitialInterval(pause), backoff.WithRandomizationFactor(0),
			backoff.WithMaxInterval(time.Second), backoff.WithMaxElapsedTime(limit))
	})
}

func (d dice) options(s script) []guard.Option {
	switch onlyHeld := len(s.outages) == 0; {
	case onlyHeld && d.IntN(5) == 0:
		return []guard.Option{guard.Wait(time.Second + d.upTo(5*time.Second))}
	case onlyHeld, s.held && s.polled, !s.held && d.IntN(2) == 0:
		return []guard.Option{guard.WaitBy(d.policy())}
	case !onlyHeld && d.IntN(5) == 0:
		return nil // The default gives up after 30 s of an outage.
	}
	return []guard.Option{guard.Backoff(d.policy())}
}

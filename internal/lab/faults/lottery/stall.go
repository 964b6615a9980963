package lottery

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/internal/lab/faults/draw"
	"github.com/holdfast-go/holdfast/internal/lab/faults/world"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
)

// stalled is a connection that delivers nothing while the others work, as a [link.Stalled].
type stalled interface {
	Caught() <-chan struct{}
	HangUp()
	Pass()
	Reset()
}

// shortestStall is longer than the 25 ms after which a Redis store sends a copy of a request.
const shortestStall = 30 * time.Millisecond

// stallConnections stalls some connections of a Guard, one after the other. Each is a trouble of its own, so the
// time between them excuses nothing.
func (g *game) stallConnections(ctx context.Context, r *rand.Rand, f world.Fault, to int) {
	for range draw.Pick(r, 1, 5, 20) {
		direction := draw.Pick(r, link.ToServer, link.ToServer, link.ToClient)
		if f == ClosedConnection {
			direction = link.ToServer
		}
		g.stallOne(ctx, g.ground.stallNext(to, direction), f, to, draw.Spread(r, shortestStall, scales[g.On].begins/2))
		if ctx.Err() != nil {
			return
		}
	}
}

// pausesLocked returns how long a Guard may have paused its renewals after the stalls between two times. Stalls that
// hit one renewal after the other are a single outage for the lease, however short each of them is.
func (g *game) pausesLocked(guard int, from, to time.Time, ttl time.Duration) (sum time.Duration) {
	for _, t := range g.troubles {
		overlaps := t.from.Before(to) && !t.over(from)
		if t.hits(guard) && overlaps && slices.Contains(stalls, t.fault) {
			sum += ttl / 10
		}
	}
	return sum
}

func (g *game) stallOne(ctx context.Context, s stalled, f world.Fault, to int, lasts time.Duration) {
	defer s.Pass()
	select {
	case <-s.Caught():
	case <-ctx.Done():
		return
	}
	t := g.begin(f, to)
	if f == ClosedConnection {
		s.HangUp()
	}
	sleep(ctx, lasts)
	if f == DroppedConnection {
		s.Reset()
	} else {
		s.Pass()
	}
	g.end(t, fmt.Sprintf("guard %d for %v", to, lasts.Round(time.Millisecond)))
}

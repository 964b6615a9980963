package lottery

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/jitter"
	"github.com/holdfast-go/holdfast/internal/lab/faults/client"
	"github.com/holdfast-go/holdfast/internal/lab/faults/draw"
	"github.com/holdfast-go/holdfast/internal/lab/faults/world"
)

// playMemory plays p in a bubble, where time passes only while all wait.
func playMemory(t *testing.T, p *Play) (g *game) {
	defer jitter.Seed(p.Seed)()
	// A bubble begins long before this program, whose times would then be negative. At a full hour, times that are
	// rounded to milliseconds are the same in each run.
	begin := time.Now().Truncate(time.Hour).Add(2 * time.Hour)
	synctest.Test(t, func(*testing.T) {
		time.Sleep(time.Until(begin))
		g = newGame(p, &memory{store: memstore.New()})
		if err := g.play(); err != nil {
			g.wrong("the harness failed", "%v", err)
		}
		time.Sleep(time.Hour) // what goes on in the background ends by then, or never
	})
	return g
}

const (
	answerLimit = 5 * time.Second // after which a client gives a request up
	lateLimit   = time.Minute     // after which the network does
)

// memory is a store in this process, with a network that fails.
type memory struct {
	store guard.Store

	mu    sync.Mutex
	wires []*wire
}

// wire is the way of a Guard to the store. Of several faults the last one counts.
type wire struct {
	mu    sync.Mutex
	fault world.Fault
	until time.Time
	by    time.Duration // of a latency

	stalls  []*stalledRequest // They wait for the next requests.
	repeats bool              // It sends a copy of a stalled acquisition, as the Redis store does.
	retired map[string]bool   // The releases of these owners have arrived.
	late    map[string]bool   // An acquisition of each of these owners has got no answer.
}

func (m *memory) open(i int, _ Settings) (guard.Store, func(context.Context), error) {
	if i == judgeClient {
		return m.store, nil, nil
	}
	w := &wire{repeats: i%2 == 0, retired: map[string]bool{}, late: map[string]bool{}}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.wires = append(m.wires, w)
	return guard.Stack(m.store, w.layer), func(context.Context) {}, nil
}

func (m *memory) paused(time.Time) time.Duration { return 0 }

func (m *memory) heal() {
	for _, w := range m.wires {
		w.set("", 0, 0)
	}
}

// happen disturbs a Guard, or everyone.
func (m *memory) happen(ctx context.Context, r *rand.Rand, f world.Fault, to int) (did string, err error) {
	lasts, by := draw.Spread(r, 10*time.Millisecond, time.Hour), draw.Spread(r, time.Millisecond, 10*time.Second)
	if f == Dies {
		lasts = forever
	}
	hit, whom := m.wires, "all guards"
	if to != everyone {
		hit, whom = m.wires[to:to+1], fmt.Sprintf("guard %d", to)
	}
	for _, w := range hit {
		w.set(f, lasts, by)
	}
	switch f {
	case Dies:
		return whom, nil
	case LayerPanics:
	case world.HalfOpen:
		sleep(ctx, lasts+answerLimit)
	default:
		sleep(ctx, lasts)
	}
	return fmt.Sprintf("%s for %v", whom, lasts.Round(time.Millisecond)), nil
}

func (w *wire) set(f world.Fault, lasts, by time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.fault != Dies || f == "" {
		w.fault, w.until, w.by = f, time.Now().Add(lasts), by
	}
}

// delays is how much later a request arrives, and its answer.
func (w *wire) delays() (there, back time.Duration, err error) {
	w.mu.Lock()
	fault, left, by := w.fault, time.Until(w.until), w.by
	if fault == world.HalfOpen || fault == LayerPanics { // it happens to one request
		w.fault = ""
	}
	w.mu.Unlock()
	if left <= 0 {
		return 0, 0, nil
	}
	switch fault {
	case world.Latency:
		return by, by, nil
	case world.Partition, world.Requests, Dies:
		return left, 0, nil
	case world.Replies:
		return 0, left, nil
	case world.HalfOpen:
		return 0, forever, nil
	case LayerPanics:
		panic(client.ErrHook)
	case world.Refuse:
		return 0, 0, fmt.Errorf("%w: connection refused", guard.ErrUnavailable)
	}
	return 0, 0, nil
}

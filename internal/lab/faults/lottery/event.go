package lottery

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/internal/lab/faults/draw"
	"github.com/holdfast-go/holdfast/internal/lab/faults/world"
)

// event waits for its moment and lets the fault happen.
func (g *game) event(ctx context.Context, e Event) {
	r := rand.New(rand.NewPCG(e.Draw, 0))
	to := r.IntN(len(g.Guards))
	for e.After > 0 {
		g.mu.Lock()
		turns, turn := g.turns, g.turn
		to = g.heir
		g.mu.Unlock()
		if turns >= e.After {
			break
		}
		select {
		case <-turn:
		case <-ctx.Done():
			return
		}
	}
	if !sleep(ctx, e.At) {
		return
	}
	if slices.Contains(stalls, e.Fault) {
		g.stallConnections(ctx, r, e.Fault, to)
		return
	}
	if g.On == Memory && e.Fault != Dies && draw.Chance(r, 3) {
		to = everyone
	}
	t := g.begin(e.Fault, to)
	did, err := g.ground.happen(ctx, r, e.Fault, to)
	if err != nil {
		did = err.Error()
	}
	g.judgeLeft()
	g.end(t, did)
}

// begin records that a fault hits a Guard from now on.
func (g *game) begin(f world.Fault, to int) *trouble {
	t := &trouble{fault: f, whom: everyone, from: time.Now()}
	if g.On == Memory {
		t.whom = to
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.troubles = append(g.troubles, t)
	g.sayLocked("%s", f)
	if f == Dies && g.lives[to].died.IsZero() {
		g.lives[to].died = t.from
		g.lives[to].end(errDead)
	}
	return t
}

// end records that a fault is over, and looks at what it has left at the store.
func (g *game) end(t *trouble, did string) {
	restart := t.fault == world.RestartLoses || t.fault == world.RestartKeeps
	g.mu.Lock()
	if outlastsPlay := restart && g.Service.Grace; !outlastsPlay {
		t.to = time.Now()
	}
	g.sayLocked("over: %s: %s", t.fault, did)
	g.mu.Unlock()
	g.look()
}

package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/internal/runs"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// wire is the connection of one process to one node. It delays and loses requests about values.
type wire struct {
	*memstore.Store
	down, slowWrites, losesWrites atomic.Bool

	mu     sync.Mutex
	random *rand.Rand
}

func (w *wire) pass(write bool) error {
	w.mu.Lock()
	delay := time.Duration(w.random.Int64N(int64(2 * time.Millisecond)))
	if write && w.slowWrites.Load() {
		delay = 20*time.Millisecond + 20*delay
	}
	lost := w.down.Load() || write && w.losesWrites.Load() || w.random.IntN(20) == 0
	w.mu.Unlock()
	time.Sleep(delay)
	if lost {
		return errors.Join(guard.ErrUnavailable, errNetwork)
	}
	return nil
}

func (w *wire) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	if err := w.pass(false); err != nil {
		return guard.Lease{}, err
	}
	return w.Store.Acquire(ctx, r)
}

func (w *wire) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	if err := w.pass(v.Value != ""); err != nil {
		return guard.Version{}, err
	}
	return w.Store.Save(context.WithoutCancel(ctx), l, v)
}

func (w *wire) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	if err := w.pass(false); err != nil {
		return guard.Saved{}, err
	}
	return w.Store.Load(ctx, l)
}

// process is a Redlock with its own connections.
type process struct {
	guard.Store
	guard.Saver
	wires  []*wire
	random *rand.Rand
}

func newProcess(t *testing.T, nodes []*memstore.Store, random *rand.Rand) *process {
	fork := func() *rand.Rand { return rand.New(rand.NewPCG(random.Uint64(), 0)) }
	p := &process{random: fork()}
	var stores []guard.Store
	for _, n := range nodes {
		w := &wire{Store: n, random: fork()}
		p.wires, stores = append(p.wires, w), append(stores, w)
	}
	q, err := redlock.New(stores)
	require.NoError(t, err)
	p.Store, p.Saver = q, q.(guard.Saver)
	return p
}

// partition makes a random minority of the nodes unreachable, or none, and may slow down all writes.
func (p *process) partition() {
	n := len(p.wires)
	down, slow := n/2*min(p.random.IntN(5), 1), p.random.IntN(2) == 0
	for rank, i := range p.random.Perm(n) {
		p.wires[i].down.Store(rank < down)
		p.wires[i].slowWrites.Store(slow)
	}
}

// history checks each read against the calls that had returned when it began. Holder number h
// saves the values 10h and 10h+1, so a later value is a higher one.
type history struct {
	t     *testing.T
	reads atomic.Int32

	mu     sync.Mutex
	newest int         // the highest value that was read or confirmed
	loaded map[int]int // by holder
}

func (h *history) saw(value int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.newest = max(h.newest, value)
}

// read calls load for a holder, or for a process without the lock if holder is 0.
func (h *history) read(holder int, load func() (guard.Saved, error)) error {
	h.mu.Lock()
	least, last := h.newest, 0
	for earlier := range h.loaded {
		last = max(last, earlier)
	}
	current := h.loaded[last]
	h.mu.Unlock()
	v, err := load()
	if err != nil {
		return err
	}
	h.reads.Add(1)
	got, _ := strconv.Atoi(strings.Trim(strings.TrimPrefix(v.Value, jobPrefix), "}"))
	assert.GreaterOrEqual(h.t, got, least, "a read went back")
	assert.True(h.t, got == current || got >= 10*last, "holder %d loaded %d, and then the write %d of an earlier one won", last, current, got)
	h.saw(got)
	h.mu.Lock()
	defer h.mu.Unlock()
	if holder != 0 {
		h.loaded[holder] = got
	}
	return nil
}

// jobPrefix makes a number a value that ListJobs returns.
const jobPrefix = runs.Prefix + `1,` + runs.JobMarker + `"n":`

// hold takes the lock, loads, and saves twice. The second write reaches few nodes, and races the release.
func (p *process) hold(ctx context.Context, h *history, holder int, saves *sync.WaitGroup) {
	p.partition()
	l, err := p.Acquire(ctx, guard.Request{Name: "x", Owner: fmt.Sprint("holder", holder), TTL: time.Minute})
	if err != nil {
		return
	}
	defer p.Release(ctx, l)
	for range p.random.IntN(6) {
		brief, cancel := context.WithTimeout(ctx, time.Duration(5+p.random.IntN(150))*time.Millisecond)
		err := h.read(holder, func() (guard.Saved, error) { return p.Load(brief, l) })
		cancel()
		if p.partition(); err == nil {
			break
		}
	}
	save := func(count int) {
		value := 10*holder + count - 1
		v := guard.Saved{Value: fmt.Sprint(jobPrefix, value, "}}"), Version: guard.Version{Token: l.Token, Count: int64(count)}, Keep: 24 * time.Hour}
		if stored, err := p.Save(ctx, l, v); err == nil && stored == v.Version {
			h.saw(value)
		}
	}
	if p.random.IntN(2) == 0 {
		save(1)
	}
	reached := 1 + p.random.IntN(4)/3
	for rank, i := range p.random.Perm(len(p.wires)) {
		p.wires[i].down.Store(false)
		p.wires[i].slowWrites.Store(p.random.IntN(4) == 0)
		p.wires[i].losesWrites.Store(rank >= reached)
	}
	saves.Go(func() { save(2) })
	time.Sleep(time.Duration(p.random.IntN(6000)) * time.Microsecond)
}

// look reads the value without the lock, in one of the three ways.
func (p *process) look(ctx context.Context) (v guard.Saved, err error) {
	keep := func(_ string, listed guard.Saved) bool { v = listed; return true }
	switch p.random.IntN(4) {
	case 0:
		err = p.ListSaved(ctx, keep)
	case 1:
		err = p.Store.(guard.JobLister).ListJobs(ctx, keep)
	default:
		v, err = p.Load(ctx, guard.Lease{Name: "x"})
	}
	return v, err
}

// A reader without the lock returned an unconfirmed write, which the next holder's seal then replaced
// with the older value.
func TestReadsNeverGoBack(t *testing.T) {
	const holders, readers = 5, 3
	rounds := tier.Size(300)
	var reads int32
	for round := range uint64(rounds) {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(time.Hour) // Unreachable nodes are given up by then.
			random := rand.New(rand.NewPCG(seeded.Seed(), round))
			nodes := make([]*memstore.Store, 3+round%4/3*2)
			for i := range nodes {
				nodes[i] = memstore.New()
			}
			h := &history{t: t, loaded: map[int]int{}}
			var all sync.WaitGroup
			var over atomic.Bool
			for range readers {
				p := newProcess(t, nodes, random)
				all.Go(func() {
					for !over.Load() {
						time.Sleep(time.Duration(p.random.IntN(40_000)) * time.Microsecond)
						p.partition()
						_ = h.read(0, func() (guard.Saved, error) { return p.look(t.Context()) })
					}
				})
			}
			for holder := 1; holder <= holders; holder++ {
				newProcess(t, nodes, random).hold(t.Context(), h, holder, &all)
			}
			over.Store(true)
			all.Wait()
			time.Sleep(time.Second)
			for range nodes {
				p := newProcess(t, nodes, random)
				p.partition()
				_ = h.read(0, func() (guard.Saved, error) { return p.look(t.Context()) })
			}
			reads += h.reads.Load()
			require.False(t, t.Failed(), "round %d", round)
		})
	}
	assert.Greater(t, reads, int32(10*rounds), "too few reads succeeded to prove anything")
}

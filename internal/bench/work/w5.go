package work

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/metrics"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/internal/bench/contest"
	"github.com/holdfast-go/holdfast/internal/bench/server"
)

// W5 is a process of its own that holds many locks and does nothing else.
func W5(r *Run, l Load) error {
	r.eachContestant("w5", l, r.w5)
	return nil
}

func (r *Run) w5(c contest.Contestant, shape Shape, dur time.Duration) (Metrics, error) {
	srv := r.Servers[:1]
	srv[0].Flush()
	defer srv[0].Flush()
	first := server.Read(srv)
	env := r.env(shape)
	ch, err := spawn(job{Contestant: c.Name, Env: env, Shape: shape, Dur: dur}, readyWithin*time.Duration(1+shape.Leases/250_000))
	if err != nil {
		return nil, err
	}
	before := server.Read(srv)
	ch.begin()
	if err := stall(srv[0], shape.Stall, env.TTL/4); err != nil {
		ch.Kill()
		return nil, err
	}
	time.Sleep(dur - time.Since(before.At))
	after := server.Read(srv)
	out, err := ch.result(readyWithin)
	if err != nil {
		return nil, err
	}
	used, m := after.Since(before), out.Metrics
	renewals := used.Sum(c.Sends)
	m["commands/s"] = renewals / dur.Seconds()
	m["renewals per TTL/3"] = renewals / float64(shape.Leases) * (env.TTL / 3).Seconds() / after.At.Sub(before.At).Seconds()
	m["server CPU %"] = used.CPU.Seconds() / dur.Seconds() * 100
	m["expired"] = after.Since(first).Expired
	return m, nil
}

// stall freezes the server for d, from the moment after. W5 picks one at which renewals are due.
func stall(srv *server.Server, d, after time.Duration) error {
	if d == 0 {
		return nil
	}
	time.Sleep(after)
	if err := srv.Freeze(); err != nil {
		return err
	}
	time.Sleep(d)
	return srv.Thaw()
}

// peak watches the runtime for d. The heap is what a collection found alive, so it does not depend on GOGC.
func peak(d time.Duration) (most footprint) {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(min(100*ms, time.Until(end))) {
		metrics.Read(live)
		most.heap = max(most.heap, float64(live[0].Value.Uint64()))
		most.goroutines = max(most.goroutines, float64(runtime.NumGoroutine()))
	}
	return most
}

// footprint is what the runtime has in use.
type footprint struct{ goroutines, heap, stack float64 }

func measure() footprint {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return footprint{float64(runtime.NumGoroutine()), float64(m.HeapAlloc), float64(m.StackInuse)}
}

// hold is the child's part. It ends without releasing: the parent empties the
// server.
func (j job) hold(s session, begin func() error) (report, error) {
	held := make([]contest.Held, j.Shape.Leases)
	before, at := measure(), time.Now()
	refused, err := s.acquireAll(held)
	if err != nil {
		return report{}, err
	}
	took, after := time.Since(at), measure()
	if err := begin(); err != nil {
		return report{}, err
	}
	cpu, at := cpuTime(), time.Now()
	most := peak(j.Dur)
	used := (cpuTime() - cpu).Seconds() / time.Since(at).Seconds()
	lost := 0
	held = slices.DeleteFunc(held, func(l contest.Held) bool { return l == nil })
	for _, l := range held {
		if l.Lost() {
			lost++
		}
	}
	n := float64(len(held))
	return report{Metrics: Metrics{
		"goroutines": after.goroutines - before.goroutines, "heap B/lease": (after.heap - before.heap) / n,
		"stack B/lease": (after.stack - before.stack) / n, "heap+stack B/lease": (after.heap - before.heap + after.stack - before.stack) / n,
		"client CPU %": used * 100, "lost": float64(lost), "never acquired": float64(j.Shape.Leases-refused) - n,
		"acquired in s": took.Seconds(), "held": n, "refused": float64(refused),
		"peak heap MB": most.heap / 1e6, "peak goroutines": most.goroutines,
	}}, nil
}

// acquireAll fills held, 64 at a time. What hangs stays nil, and so does what is refused with an
// error that names overload as its cause.
func (s session) acquireAll(held []contest.Held) (refused int, err error) {
	h, ok := s.Session.(contest.Holder)
	if !ok {
		return 0, fmt.Errorf("%s cannot hold", s.Name)
	}
	var next, overloads atomic.Int64
	errs := make([]error, min(64, len(held)))
	var wg sync.WaitGroup
	for w := range errs {
		wg.Go(func() {
			for i := int(next.Add(1)) - 1; i < len(held) && errs[w] == nil; i = int(next.Add(1)) - 1 {
				held[i], errs[w] = s.hold(h, fmt.Sprintf("held-%d", i))
				overloaded := errs[w] != nil && strings.Contains(errs[w].Error(), "overloaded")
				if overloaded {
					overloads.Add(1)
				}
				if overloaded || errors.Is(errs[w], errHung) {
					held[i], errs[w] = nil, nil
				}
			}
		})
	}
	wg.Wait()
	return int(overloads.Load()), cmp.Or(errs...) // the others tell the same
}

// hold gives up if nothing comes. Otherwise the context goes on: some end the
// lease with it.
func (s session) hold(h contest.Holder, name string) (contest.Held, error) {
	if !s.Cancel {
		return h.Hold(context.Background(), name)
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	hung := time.AfterFunc(readyWithin/3, func() { cancel(errHung) })
	l, err := h.Hold(ctx, name)
	if !hung.Stop() {
		return nil, errHung
	}
	return l, err
}

package lottery

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// playLimit is how long a play may take in real time.
const playLimit = 40 * time.Second

// limit adds time for each restart that the play waits for.
func (o Order) limit() time.Duration {
	limit := playLimit
	for _, e := range New(o.On, o.Seed).Events {
		if e.Fault == Crash && o.On.swaps() || e.Fault == SessionEnds {
			limit += time.Minute
		}
	}
	return limit
}

// player is a process that plays.
type player struct{ *proc.Child }

func start(o Order) (*player, error) {
	// With one processor, what goes on at the same time is mostly the same again.
	child, err := proc.Spawn(proc.Command{Path: o.program, Env: []string{childEnv + "=" + string(o.On), "GOMAXPROCS=1"}})
	if err != nil {
		return nil, err
	}
	if err := child.Receive(&Report{}); err != nil {
		_ = child.In.Close()
		reason, _ := io.ReadAll(child.Out) // A test prints its failure there.
		return nil, fmt.Errorf("no play is possible in %s: %w\n%s%s", o.On, err, reason, child.Stderr())
	}
	return &player{child}, nil
}

// play returns how o went; over says that the process has ended with it.
func (p *player) play(o Order) (r Report, over bool) {
	allowed := o.limit()
	limit := time.AfterFunc(allowed, func() { _ = p.Process.Signal(syscall.SIGQUIT) }) // It prints its goroutines and exits.
	err := p.Send(o)
	if err == nil {
		err = p.Receive(&r)
	}
	if err == nil {
		limit.Stop()
		return r, false
	}
	_ = p.Wait()
	r = Report{Order: o}
	said := p.Stderr()
	_, panicked, _ := strings.Cut(said, "panic: ")
	reason, _, _ := strings.Cut(panicked, "\n\n")
	f := Finding{"a panic ends the process", reason}
	if !limit.Stop() {
		f = Finding{"a play does not end", fmt.Sprintf("killed after %v", allowed)}
	}
	r.Found, r.Log = []Finding{f}, strings.SplitN(said, "\n", 60)
	return r, true
}

// Orders are n plays from a seed on.
func Orders(on Ground, seed uint64, n int) (list []Order) {
	for i := range n {
		list = append(list, Order{On: on, Seed: seed + uint64(i)})
	}
	return list
}

// Run plays what is ordered, several plays at a time, and tells about each.
func Run(orders []Order, side int, tell func(Report)) error {
	var mu sync.Mutex
	var all sync.WaitGroup
	var failed error
	next := func() (o Order, more bool) {
		mu.Lock()
		defer mu.Unlock()
		if len(orders) == 0 || failed != nil {
			return o, false
		}
		o, orders = orders[0], orders[1:]
		return o, true
	}
	for range min(side, len(orders)) {
		all.Go(func() {
			var p *player
			for o, more := next(); more; o, more = next() {
				var err error
				if p == nil {
					p, err = start(o)
				}
				if err != nil {
					mu.Lock()
					failed = err
					mu.Unlock()
					return
				}
				r, over := p.play(o)
				if over {
					p = nil
				}
				mu.Lock()
				tell(r)
				mu.Unlock()
			}
			if p != nil {
				_ = p.Wait()
			}
		})
	}
	all.Wait()
	return failed
}

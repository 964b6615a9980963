package billing_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/holdfast-go/holdfast/guard/job"
)

const replicas = 3

// world is where the replicas run, with their lock store. Each event of the store returns when it is over.
type world interface {
	// start returns a replica that is ready, or why it has given up.
	start(c config) (*process, error)
	outage(d time.Duration, random *rand.Rand)
	rotatePassword(d time.Duration)
	backup(d time.Duration)
	failover()
}

// process is a running replica.
type process struct {
	config
	url string
	web *http.Client
	rpc *grpc.ClientConn

	stop, kill, freeze, thaw func()
	wait                     func() error // It returns when the process has ended.

	dismissed atomic.Bool
	ended     chan struct{}
}

// play is one run of the service under seeded events.
type play struct {
	t      *testing.T
	world  world
	ledger *ledger
	url    string // of the ledger
	ttl    time.Duration

	fleet   [replicas]atomic.Pointer[process]
	turn    [replicas]chan struct{} // One event at a time has a replica.
	only    atomic.Pointer[process] // If it is set, it gets all requests.
	started atomic.Int32
	watch   sync.WaitGroup

	mu       sync.Mutex
	evidence evidence
	events   []string
}

func (p *play) note(change func(*evidence)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(&p.evidence)
}

func (p *play) logf(format string, args ...any) {
	p.note(func(*evidence) {
		p.events = append(p.events, clock(time.Now())+" "+fmt.Sprintf(format, args...))
	})
}

func clock(t time.Time) string { return t.UTC().Format("15:04:05.000") }

// run has events happen for the given time, and returns what the judge finds afterwards.
func (p *play) run(seed uint64, length time.Duration) findings {
	p.evidence = evidence{
		answers:  map[entry][]answer{},
		appeared: map[job.Attempt]time.Time{},
		counters: map[string]map[string]int{},
		blind:    map[string]period{},
		every:    map[string]time.Duration{},
	}
	for i := range replicas {
		p.turn[i] = make(chan struct{}, 1)
		p.launch(i, p.ttl)
	}
	p.evidence.inUse = []schedule{{period{from: time.Now()}, p.ttl}}
	ctx, dismiss := context.WithCancel(context.Background())
	var clients, lanes sync.WaitGroup
	for id := range 3 {
		clients.Go(func() { p.client(ctx, id, rand.New(rand.NewPCG(seed, uint64(100+id)))) })
	}
	if _, inVirtualTime := p.world.(*virtual); inVirtualTime {
		p.note(func(ev *evidence) { ev.allKnown = true })
		p.beginCalmly()
	}
	end := time.Now().Add(length)
	for i, lane := range p.lanes() {
		lanes.Go(func() { p.deal(lane, end, rand.New(rand.NewPCG(seed, uint64(i)))) })
	}
	lanes.Wait()
	var f findings
	for i := range replicas {
		f = append(f, p.leaveAlone(i)...)
	}
	dismiss()
	clients.Wait()

	p.note(func(ev *evidence) { ev.inUse[len(ev.inUse)-1].until = time.Now() })
	entries, _ := p.ledger.books()
	f = append(f, p.await(func() findings { return p.judge(len(entries)) })...)
	for i := range replicas {
		p.end(i, p.fleet[i].Load().stop)
	}
	p.watch.Wait()
	return f
}

func (p *play) judge(exported int) (f findings) {
	p.note(func(ev *evidence) {
		ev.entries, ev.exports = p.ledger.books() // This is later than any answer.
		f = ev.judge(exported)
	})
	return f
}

// await gives the service time to put right what check finds. A replaced schedule takes over a minute.
func (p *play) await(check func() findings) findings {
	for end := time.Now().Add(90*time.Second + 10*p.ttl); ; time.Sleep(p.ttl / 4) {
		if f := check(); len(f) == 0 || time.Now().After(end) {
			return f
		}
	}
}

// leaveAlone freezes all other replicas, until the ledger shows that every part of this one works.
func (p *play) leaveAlone(i int) findings {
	alone := p.fleet[i].Load()
	p.logf("%s is left alone", alone.Name)
	defer p.noteIncident(time.Now(), false)
	p.only.Store(alone)
	defer p.only.Store(nil)
	for j := range replicas {
		if other := p.fleet[j].Load(); j != i {
			other.freeze()
			defer other.thaw()
		}
	}
	before, exported := p.ledger.books()
	return p.await(func() (f findings) {
		entries, exports := p.ledger.books()
		booked := map[kind]map[string]bool{payment: {}, credit: {}, refund: {}, invoice: {}}
		for _, e := range entries[len(before):] {
			if e.By == alone.Name {
				booked[e.Kind][e.Account] = true
			}
		}
		for k, of := range booked {
			if len(of) == 0 || k == invoice && len(of) < accounts {
				f.add("stopped working: %s books %ss for %d accounts", alone.Name, k, len(of))
			}
		}
		if !slices.ContainsFunc(exports[len(exported):], func(b batch) bool { return b.By == alone.Name }) {
			f.add("stopped working: %s exports nothing", alone.Name)
		}
		return f
	})
}

// balance is the load balancer, which knows nothing of a replica's health.
func (p *play) balance(random *rand.Rand) *process {
	if only := p.only.Load(); only != nil {
		return only
	}
	return p.fleet[random.IntN(replicas)].Load()
}

// launch starts replica i until it is ready, as a supervisor does.
func (p *play) launch(i int, every time.Duration) {
	c := config{Name: fmt.Sprintf("%c%d", 'a'+i, p.started.Add(1)), TTL: p.ttl, Every: every, Ledger: p.url}
	var started *process
	if f := p.await(func() (f findings) {
		var err error
		if started, err = p.world.start(c); err != nil {
			f.add("%s does not start: %v", c.Name, err)
		}
		return f
	}); f != nil {
		p.t.Fatal(f)
	}
	started.ended = make(chan struct{})
	p.fleet[i].Store(started)
	p.note(func(ev *evidence) { ev.every[c.Name] = every })
	p.logf("%s is ready", c.Name)
	ctx, gone := context.WithCancel(context.Background())
	p.watch.Go(func() { p.monitor(ctx, started) })
	p.watch.Go(func() {
		if err := started.wait(); !started.dismissed.Load() {
			p.note(func(ev *evidence) { ev.exits = append(ev.exits, fmt.Sprintf("exited by itself: %s: %v", c.Name, err)) })
		}
		gone()
		started.rpc.Close()
		started.web.CloseIdleConnections()
		close(started.ended)
	})
}

// end waits for replica i to end by how, which is its stop or its kill.
func (p *play) end(i int, how func()) {
	old := p.fleet[i].Load()
	old.dismissed.Store(true)
	how()
	select {
	case <-old.ended:
	case <-time.After(time.Minute + 10*p.ttl):
		p.note(func(ev *evidence) { ev.exits = append(ev.exits, "does not stop: "+old.Name) })
		old.kill()
	}
}

// report fails the test if there are findings, and shows the events that led to them.
func (p *play) report(f findings) {
	count := map[kind]int{}
	for _, e := range p.evidence.entries {
		count[e.Kind]++
	}
	p.t.Logf("%d processes have booked %v", p.started.Load(), count)
	if len(f) > 0 {
		p.t.Errorf("%s\nevents:\n%s", strings.Join(f[:min(len(f), 10)], "\n"), strings.Join(p.events, "\n"))
	}
}

package lottery

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/lab/faults/client"
	"github.com/holdfast-go/holdfast/internal/lab/faults/draw"
	"github.com/holdfast-go/holdfast/internal/lab/faults/world"
)

// uses are what the calls of a play want from names. More than half of them are plain locks.
var uses = [][]Verb{plain, plain, plain, plain, tries, {Lead, Lead, Do}, {All, All, Do}, {OncePer}, {Remember}}

// tries never wait, so a name is often free when a late request arrives.
var tries = []Verb{Try}

var plain = []Verb{Do, Do, Do, Acquire, Try}

// soon is after how long a name is used again by a call that keeps it busy, and how long it
// works, at most. Without such calls nothing is kept.
const soon = 150 * time.Millisecond

const century = 100 * 365 * 24 * time.Hour

// scale is how long things last on a ground.
type scale struct {
	ttls   []time.Duration
	begins time.Duration // calls and events, within this
	works  time.Duration // at most
	pause  time.Duration // at most
	slack  time.Duration // see game.slack
}

var serverTTLs = []time.Duration{100 * time.Millisecond, 150 * time.Millisecond, 400 * time.Millisecond, time.Second, 2 * time.Second, 2 * time.Second}

// durableScale is for servers that commit each grant.
var durableScale = scale{serverTTLs, 500 * time.Millisecond, 700 * time.Millisecond, 50 * time.Millisecond, time.Second}

var scales = map[Ground]scale{
	Memory: {[]time.Duration{100 * time.Millisecond, time.Second, 10 * time.Second, 30 * time.Second, 30 * time.Second, 10 * time.Minute},
		time.Minute, 5 * time.Minute, 10 * time.Second, 5 * time.Millisecond},
	Redis: {serverTTLs, time.Second, time.Second, 100 * time.Millisecond, 250 * time.Millisecond},
	// There each new connection takes 50 ms of CPU time.
	Postgres:  durableScale,
	Etcd:      durableScale,
	MySQL:     durableScale,
	MariaDB:   durableScale,
	ZooKeeper: durableScale,
	// On a busy machine the shortest leases end before an API server has granted them.
	Kubernetes: {serverTTLs[2:], durableScale.begins, durableScale.works, durableScale.pause, durableScale.slack},
}

// New draws the play of a seed.
func New(on Ground, seed uint64) *Play {
	r := rand.New(rand.NewPCG(seed, uint64(len(on))))
	p := &Play{On: on, Seed: seed}
	if on == Redis {
		p.Service = Service{Cluster: draw.Chance(r, 12), Keeps: draw.Chance(r, 3), Grace: draw.Chance(r, 3)}
		p.Service.Grace = p.Service.Grace && !p.Service.Cluster // that one was started a moment ago
	}
	s := scales[on]
	ttl := draw.Pick(r, s.ttls...)
	s.works = min(s.works, 10*ttl)
	for range 2 + r.IntN(2) {
		p.Guards = append(p.Guards, settings(r, on, ttl))
	}
	wanted := draw.Pick(r, 1, 1, 1, 3, len(names))
	calls := draw.Pick(r, 4, 6, 8)
	if draw.Chance(r, 8) {
		calls = 60
	}
	quick, together := calls < 60 && (on == Redis || draw.Chance(r, 2)), draw.Between(r, 0, s.begins) // plays on Redis are few
	use := draw.Pick(r, uses...)
	places := draw.Pick(r, []int{0}, []int{0}, []int{0, 1, 2, 5}, []int{0, shared, shared}, []int{3})
	if on == Kubernetes || on == ZooKeeper { // They have only exclusive locks.
		places = []int{0}
	}
	for range calls {
		c := call(r, s, len(p.Guards), wanted)
		c.Verb, c.Also = draw.Pick(r, use...), r.IntN(max(wanted, 3))
		if !c.Verb.one() {
			c.Places = draw.Pick(r, places...)
		}
		if quick && !c.Verb.one() && draw.Chance(r, 2) {
			c.Times, c.Places = draw.Pick(r, 10, 40, 150), 0
			c.Works, c.Pause = draw.Spread(r, 10*time.Microsecond, soon), draw.Spread(r, 10*time.Microsecond, soon)
		}
		if quick && draw.Chance(r, 2) {
			c.Begin = together + draw.Between(r, 0, min(s.begins, 3*time.Second))
		}
		p.Calls = append(p.Calls, c)
	}
	p.Period = draw.Spread(r, guard.MinTTL, 5*s.begins)
	for range draw.Pick(r, 0, 1, 2, 3, 4, 5) {
		p.Events = append(p.Events, event(r, p.faults(), s))
	}
	if slices.Equal(use, tries) {
		p.addPolling(r, together)
	}
	if slices.Contains(use, OncePer) && draw.Chance(r, 2) {
		for i := range p.Guards {
			p.Guards[i].Period = draw.Pick(r, 0, 2*p.Period, draw.Spread(r, guard.MinTTL, 5*s.begins))
		}
	}
	for i, c := range p.Calls {
		if c.Verb == All {
			more := draw.Pick(r, 0, 2, 6, 24)
			p.Calls[i].More = more
			if on == Memory { // A play's real time goes by its renewals, of which each name has its own.
				p.Calls[i].Works = c.Works * 2 / time.Duration(2+more)
			}
		}
	}
	return p
}

// addPolling lets every Guard try one name again and again from a time on, as the replicas of a frequent job do,
// while single connections stall.
func (p *Play) addPolling(r *rand.Rand, from time.Duration) {
	for i := range p.Guards {
		p.Calls = append(p.Calls, Call{
			Guard: i, Verb: Try, Begin: from, Times: 20,
			Works: draw.Between(r, 0, soon), Pause: draw.Between(r, 0, soon),
		})
		p.Events = append(p.Events, Event{
			Fault: draw.Pick(r, LateConnection, ClosedConnection), At: from + draw.Between(r, 0, soon), Draw: r.Uint64(),
		})
	}
}

func settings(r *rand.Rand, on Ground, ttl time.Duration) Settings {
	if draw.Chance(r, 4) { // not that of the others
		ttl = draw.Pick(r, scales[on].ttls...)
	}
	s := Settings{
		TTL:           ttl,
		MaxHold:       draw.Pick(r, 0, 0, 0, 0, forever, century, draw.Spread(r, ttl/2, 4*ttl)),
		Wait:          draw.Pick(r, 0, 0, 0, 0, forever, century, draw.Spread(r, 10*time.Millisecond, 2*scales[on].begins)),
		ReleaseWithin: draw.Pick(r, 0, 0, 0, 0, time.Millisecond, time.Minute),
		NoWait:        draw.Chance(r, 10),
		MaxWaiters:    draw.Pick(r, 0, 0, 0, 0, 1, 3),
	}
	if draw.Chance(r, 2) {
		s.Keep = draw.Pick(r, time.Second, draw.Spread(r, time.Millisecond, time.Second))
	}
	if draw.Chance(r, 5) {
		s.Behind, s.ReleaseWithin = true, 0
	}
	if on.real() {
		s.ReleaseWithin = min(s.ReleaseWithin, stuck/2) // a play has no time for more
	}
	switch on {
	case Memory, Etcd, Kubernetes, ZooKeeper:
	case MySQL, MariaDB:
		s.Session = mysqlSession(r, on)
	case Postgres:
		s.Session = session(r)
	case Redis:
		s.Client = client.Choose(r)
		if draw.Chance(r, 8) {
			s.Client.Hook = draw.Pick(r, client.Slow, client.Fails, client.Panics)
		}
	}
	return s
}

func call(r *rand.Rand, s scale, guards, wanted int) Call {
	return Call{
		Guard: r.IntN(guards), Name: r.IntN(wanted),
		Begin: draw.Spread(r, time.Millisecond, s.begins), Times: draw.Pick(r, 1, 1, 2, 5), Pause: draw.Spread(r, time.Millisecond, s.pause),
		Wait:      draw.Pick(r, 0, 0, 0, 0, draw.Spread(r, 10*time.Millisecond, s.begins)),
		Limit:     draw.Pick(r, 0, 0, century, draw.Spread(r, 10*time.Millisecond, 2*s.begins)),
		Cancelled: draw.Chance(r, 3), Works: draw.Pick(r, draw.Spread(r, s.works/200, s.works), draw.Between(r, 0, s.works)),
		Deaf: draw.Chance(r, 5), Fails: draw.Chance(r, 5), Nests: draw.Chance(r, 10),
	}
}

// faults are what may go wrong in p, the more important ones more often.
func (p *Play) faults() []world.Fault {
	links := []world.Fault{world.Partition, world.Partition, world.Partition, world.Requests, world.Replies, world.Latency, world.HalfOpen, world.Refuse}
	calm := []world.Fault{world.Freeze, world.Freeze, world.ScriptFlush, world.Unsubscribe, world.Memory, world.Bandwidth, world.Reset}
	restart := world.RestartLoses
	if p.Service.Keeps {
		restart = world.RestartKeeps
	}
	server := []world.Fault{
		world.Partition, world.Partition, world.Requests, world.Replies, world.Latency, world.Refuse, world.Reset, world.Freeze, world.Freeze,
	}
	links, server = append(links, stalls...), append(server, stalls...)
	switch {
	case p.On == Memory:
		return append(links, LayerPanics, Dies)
	case p.On == Postgres:
		return append(server, Crash, Crash, Terminated, Terminated, OldSnapshot, Migration)
	case p.On == Etcd:
		return append(server, Crash, Crash)
	case p.On == MySQL, p.On == MariaDB:
		return append(server, Crash, Dies, Dies, Killed, Killed, OldSnapshot, Migration)
	case p.On == Kubernetes: // A restart costs as much CPU time as many plays.
		return append(slices.Repeat(append(server, Dies), 3), Crash)
	case p.On == ZooKeeper:
		return append(server, Dies, Crash, Crash, Crash, Crash, SessionEnds, SessionEnds, SessionEnds, SessionEnds)
	case p.Service.Cluster:
		return slices.Concat(links, calm, []world.Fault{world.Migrate, world.Migrate, world.Migrate})
	case p.Service.Grace:
		return []world.Fault{restart, restart, world.ClockBack, world.ClockBack, world.ClockForward, world.Partition, world.Freeze}
	}
	return slices.Concat(links, calm, []world.Fault{restart, world.ClockBack, world.ClockForward, DeadWaiters})
}

func event(r *rand.Rand, faults []world.Fault, s scale) Event {
	e := Event{Fault: draw.Pick(r, faults...), At: draw.Spread(r, time.Millisecond, s.begins), Draw: r.Uint64()}
	if draw.Chance(r, 2) {
		e.After, e.At = draw.Pick(r, 1, 1, 2), draw.Spread(r, 10*time.Microsecond, s.begins/8)
	}
	return e
}

// Parts are what can be left out of p.
func (p *Play) Parts() int { return len(p.Events) + len(p.Calls) + len(p.Guards) }

// Without leaves parts out: events, calls, and the settings of a Guard but its TTL.
func (p *Play) Without(parts []int) *Play {
	out := *p
	out.Events, out.Calls, out.Guards = nil, nil, slices.Clone(p.Guards)
	for i, e := range p.Events {
		if !slices.Contains(parts, i) {
			out.Events = append(out.Events, e)
		}
	}
	for i, c := range p.Calls {
		if !slices.Contains(parts, len(p.Events)+i) {
			out.Calls = append(out.Calls, c)
		}
	}
	for i := range p.Guards {
		if slices.Contains(parts, len(p.Events)+len(p.Calls)+i) {
			out.Guards[i] = Settings{TTL: p.Guards[i].TTL}
		}
	}
	return &out
}

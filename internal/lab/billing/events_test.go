package billing_test

import (
	"math/rand/v2"
	"time"
)

// event is something that happens to every service. d is how long, if it lasts.
type event struct {
	name   string
	happen func(d time.Duration, random *rand.Rand)
}

// lane has events that follow each other. Those of different lanes overlap.
type lane struct {
	pause   time.Duration // the longest one between two events
	orderly bool          // Its events are deploys.
	events  []event
}

func (p *play) lanes() []lane {
	return []lane{
		{4 * p.ttl, false, []event{
			{"an outage", p.world.outage},
			{"a new password", func(d time.Duration, _ *rand.Rand) { p.world.rotatePassword(d) }},
			{"a backup", func(d time.Duration, _ *rand.Rand) { p.world.backup(d) }},
			{"a failover", func(time.Duration, *rand.Rand) { p.world.failover() }},
		}},
		{14 * p.ttl, true, []event{
			{"a deploy", func(time.Duration, *rand.Rand) { p.deploy(false) }},
			{"a new schedule", func(time.Duration, *rand.Rand) { p.deploy(true) }},
		}},
		{3 * p.ttl, false, []event{{"a kill", p.crash}, {"a freeze", p.pause}, {"a freeze", p.pause}}},
		{10 * p.ttl, false, []event{{"slow handlers", func(d time.Duration, _ *rand.Rand) {
			p.ledger.slowness.Store(int64(2 * p.ttl))
			time.Sleep(d)
			p.ledger.slowness.Store(0)
		}}}},
	}
}

// deal has the events of a lane happen in shuffled rounds until end, and each at least once.
// They last from half a TTL to three, so that some cost the leases and some do not.
func (p *play) deal(l lane, end time.Time, random *rand.Rand) {
	for round := 0; ; round++ {
		for _, i := range random.Perm(len(l.events)) {
			pause, d := time.Duration(random.Int64N(int64(l.pause))), p.ttl/2+time.Duration(random.Int64N(int64(5*p.ttl/2)))
			if round > 0 && time.Until(end) < pause {
				time.Sleep(time.Until(end))
				return
			}
			time.Sleep(pause)
			p.logf("%s (%v)", l.events[i].name, d.Round(time.Millisecond))
			began := time.Now()
			l.events[i].happen(d, random)
			p.noteIncident(began, l.orderly)
			p.logf("%s is over", l.events[i].name)
		}
	}
}

// beginCalmly has a time without events, and then a deploy alone. Afterwards events overlap so much that
// they explain nearly everything.
func (p *play) beginCalmly() {
	time.Sleep(10 * p.ttl)
	defer p.noteIncident(time.Now(), true)
	p.deploy(false)
}

// with runs change when no other event has replica i.
func (p *play) with(i int, change func(*process)) {
	p.turn[i] <- struct{}{}
	defer func() { <-p.turn[i] }()
	change(p.fleet[i].Load())
}

// deploy replaces one replica after the other. The job's interval changes between 1 and 1.5 TTLs.
func (p *play) deploy(reschedule bool) {
	every := p.fleet[0].Load().Every
	if reschedule {
		every = 5*p.ttl/2 - every
		p.note(func(ev *evidence) { ev.inUse[len(ev.inUse)-1].until = time.Now() })
		defer p.note(func(ev *evidence) { ev.inUse = append(ev.inUse, schedule{period{from: time.Now()}, every}) })
	}
	for i := range replicas {
		p.with(i, func(old *process) {
			p.end(i, old.stop)
			p.launch(i, every)
		})
		time.Sleep(p.ttl / 2)
	}
}

func (p *play) crash(d time.Duration, random *rand.Rand) {
	i := random.IntN(replicas)
	p.with(i, func(old *process) {
		p.logf("%s is killed", old.Name)
		p.end(i, old.kill)
		time.Sleep(d / 3)
		p.launch(i, old.Every)
	})
}

func (p *play) pause(d time.Duration, random *rand.Rand) {
	p.with(random.IntN(replicas), func(frozen *process) {
		p.logf("%s is frozen", frozen.Name)
		frozen.freeze()
		time.Sleep(d)
		frozen.thaw()
	})
}

package compat_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/lab/compat/protocol"
)

// job returns an hourly job with a name of its own.
func (p *pair) job(name any) protocol.Request {
	req := hourly
	req.Name = append([]string{fmt.Sprint(name)}, p.name...)
	return req
}

func (p *pair) bothSkip(job protocol.Request) {
	p.t.Helper()
	for _, r := range []*replica{p.a, p.b} {
		require.False(p.t, r.call(job).Entered, "%s ran the job again", r.label)
	}
}

func jobsDueAtOnce(t *testing.T, p *pair) {
	for i := range 10 {
		job, runs := p.job(i), 0
		calls := []int{p.a.start(job), p.b.start(job)}
		for range calls {
			if e := p.next(calls...); e.Entered {
				runs++
				p.leave(e)
			}
		}
		require.Equal(t, 1, runs)
		p.bothSkip(job)
	}
}

// crashInRun kills a in its run of the hourly job. Only the record proves a run, and it is saved just
// after the run has begun. Once b skips, it is there.
func (p *pair) crashInRun() {
	require.False(p.t, p.b.call(hourly).Entered, "the job runs twice at once")
	p.a.kill()
}

// jobChangesHands has b run a job after a.
func jobChangesHands(t *testing.T, p *pair) {
	brief := protocol.Request{Op: protocol.OncePer, Period: 100 * time.Millisecond}
	p.leave(p.a.enter(brief))
	var run protocol.Event
	poll(t, "the job runs again", func() bool {
		run = p.b.call(brief)
		return run.Entered
	})
	p.bothSkip(hourly)
	p.leave(run)
	p.skipsUntilHourlyCoolDown()
	p.bothSkip(hourly)
	recordAloneStopsARun(t, p, brief.Period)
}

// skipsUntilHourlyCoolDown calls the hourly job before, at and after the end of a shorter
// cool-down, until one of these calls has replaced it.
func (p *pair) skipsUntilHourlyCoolDown() {
	poll(p.t, "the longer period has its cool-down", func() bool {
		require.False(p.t, p.a.call(hourly).Entered, "%s ran the job again", p.a.label)
		return p.a.call(inspect).RetryIn > hourly.Period/2
	})
}

// recordAloneStopsARun checks that replica a skips an hourly job whose name is free, because replica b
// has run it with a shorter period.
func recordAloneStopsARun(t *testing.T, p *pair, shorter time.Duration) {
	job := p.job("shorter")
	p.leave(p.b.enter(protocol.Request{Op: protocol.OncePer, Name: job.Name, Period: shorter}))
	poll(t, "the cool-down has expired", func() bool {
		return len(p.a.call(protocol.Request{Op: protocol.Inspect, Name: job.Name}).Holders) == 0
	})
	p.bothSkip(job)
}

func TestNoJobRunsTwiceAcrossThePostgresMigration(t *testing.T) {
	eachRelease(t, func(t *testing.T, old version) {
		p := startPair(t, startPostgres(t, old), old, current)
		replicas := []*replica{p.a, p.b}
		var running []protocol.Event
		for _, r := range replicas {
			p.leave(r.enter(p.job("finished by " + r.label)))
			running = append(running, r.enter(p.job("running on "+r.label)))
		}
		p.b.call(migrate)
		for i, r := range replicas {
			p.bothSkip(p.job("finished by " + r.label))
			p.bothSkip(p.job("running on " + r.label))
			p.leave(running[i])
			p.bothSkip(p.job("running on " + r.label))
		}
		jobsDueAtOnce(t, p)
	})
}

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

// bothRecord reports whether both replicas keep a record of OncePer's runs, which a32893e does not.
func (p *pair) bothRecord() bool { return p.a.label != "a32893e" && p.b.label != "a32893e" }

// crashInRun kills a in its run of the hourly job. Between releases with records only the record
// proves a run, and it is saved just after the run has begun. Once b skips, it is there.
func (p *pair) crashInRun() {
	if p.bothRecord() {
		require.False(p.t, p.b.call(hourly).Entered, "the job runs twice at once")
	}
	p.a.kill()
}

// jobChangesHands has b run a job after a. A release without records leaves that of the earlier
// run in place, which must not make its own run look outdated.
func jobChangesHands(t *testing.T, p *pair) {
	brief := protocol.Request{Op: protocol.OncePer, Period: 100 * time.Millisecond}
	p.leave(p.a.enter(brief))
	next := hourly
	if p.bothRecord() { // A longer period would count from the recorded run.
		next = brief
	}
	var run protocol.Event
	poll(t, "the job runs again", func() bool {
		run = p.b.call(next)
		return run.Entered
	})
	p.bothSkip(hourly)
	p.leave(run)
	if !p.bothRecord() {
		p.bothSkip(hourly)
		return
	}
	// Releases up to 2c0bf31 take a cool-down that expires during their call for an unlock, so only
	// the current code is asked around that moment.
	p.currentSkipsUntilHourlyCoolDown()
	p.bothSkip(hourly)
	recordAloneStopsARun(t, p, brief.Period)
}

// currentSkipsUntilHourlyCoolDown calls the hourly job before, at and after the end of a shorter
// cool-down, until one of these calls has replaced it.
func (p *pair) currentSkipsUntilHourlyCoolDown() {
	r := p.a
	if r.label != string(current) {
		r = p.b
	}
	poll(p.t, "the longer period has its cool-down", func() bool {
		require.False(p.t, r.call(hourly).Entered, "%s ran the job again", r.label)
		return r.call(inspect).RetryIn > hourly.Period/2
	})
}

// recordAloneStopsARun checks that replica a skips an hourly job whose name is free, because replica b
// has run it with a shorter period. A released replica misjudges the end of the cool-down by as much
// as its call takes, so its run proves nothing if that call took longer than the name had been free.
func recordAloneStopsARun(t *testing.T, p *pair, shorter time.Duration) {
	const freeFor = 200 * time.Millisecond
	for round := range 5 {
		job := p.job(round)
		p.leave(p.b.enter(protocol.Request{Op: protocol.OncePer, Name: job.Name, Period: shorter}))
		poll(t, "the cool-down has expired", func() bool {
			return len(p.a.call(protocol.Request{Op: protocol.Inspect, Name: job.Name}).Holders) == 0
		})
		time.Sleep(freeFor)

		called := time.Now()
		if !p.a.call(job).Entered {
			p.bothSkip(job)
			return
		}
		inconclusive := p.a.label != string(current) && time.Since(called) > freeFor
		require.True(t, inconclusive, "%s ran the job again", p.a.label)
	}
	t.Errorf("%s ran the job again in every round", p.a.label)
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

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
	p.bothSkip(hourly)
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

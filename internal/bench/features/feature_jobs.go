package main

import (
	"context"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
)

var jobFeatures = []feature{
	{name: "`job.RunDue`, runs", sizes: oneAndAHundredCalls, setUp: onName(runDue(true))},
	{name: "`job.RunDue`, skips", sizes: oneAndAHundredCalls, prepare: byOther(runDue(true)), setUp: onName(runDue(false))},
	{name: "`job.RunNow`", sizes: oneAndAHundredCalls, prepare: byOther(runDue(true)), setUp: onName(runNow)},
	{name: "`job.Pause`", sizes: oneAndAHundredCalls, prepare: byOther(runDue(true)), setUp: onName(job.Pause)},
	{name: "`job.Status`", sizes: oneAndAHundredCalls, prepare: byOther(runDue(true)), setUp: onName(status)},
	{name: "`job.List`", sizes: sizes("idle jobs", 10, 1000), fill: finishJobs, setUp: listJobs(job.Succeeded)},
	{name: "`job.List`", sizes: sizes("running jobs", 10, 1000), fill: startJobs, setUp: listJobs(job.Running)},
}

// A job with this schedule is due at once, and hardly ever again during a run of the benchmark.
const (
	jobPeriod = 365 * 24 * time.Hour
	catchUp   = 2 * jobPeriod
)

func runJob(ctx context.Context, name guard.Name, work func()) (ran bool, err error) {
	return job.RunDue(ctx, name, job.Every(jobPeriod), func(context.Context, time.Time) error {
		work()
		return nil
	}, job.CatchUp(catchUp))
}

func runDue(runs bool) func(context.Context, guard.Name) error {
	return func(ctx context.Context, name guard.Name) error {
		ran, err := runJob(ctx, name, func() {})
		return expect(runs, ran, err)
	}
}

func runNow(ctx context.Context, name guard.Name) error {
	return job.RunNow(ctx, name, func(context.Context, time.Time) error { return nil })
}

func status(ctx context.Context, name guard.Name) error {
	info, err := job.Status(ctx, name)
	return expect(job.Succeeded, info.State, err)
}

func finishJobs(ctx context.Context, other *replica, n int) error {
	return inParallel(n, func(int) error { return runDue(true)(ctx, other.locks.Name(newName())) })
}

// startJobs leaves n jobs running until the other replica is closed.
func startJobs(ctx context.Context, other *replica, n int) error {
	finish := make(chan struct{})
	other.atClose(func() { close(finish) })
	return inParallel(n, func(int) error {
		started := make(chan error, 2)
		go func() {
			ran, err := runJob(ctx, other.locks.Name(newName()), func() {
				started <- nil
				<-finish
			})
			started <- expect(true, ran, err)
		}()
		return <-started
	})
}

func listJobs(state job.State) func(context.Context, *replica, int) (call, error) {
	return func(_ context.Context, r *replica, n int) (call, error) {
		return func(ctx context.Context, _ string) error {
			jobs, err := job.List(ctx, r.store)
			inState := 0
			for _, info := range jobs {
				if info.State == state {
					inState++
				}
			}
			return expect(n, inState, err)
		}, nil
	}
}

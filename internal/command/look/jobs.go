package look

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/advice"
	"github.com/holdfast-go/holdfast/internal/command/cli"
	"github.com/holdfast-go/holdfast/internal/runs"
)

const jobsUsage = `usage: holdfast jobs [flags] [PATTERN]        list the jobs and how they went
       holdfast jobs [flags] --pause NAME     stop all replicas from running a job
       holdfast jobs [flags] --resume NAME    go on with its next due time
       holdfast jobs [flags] --forget NAME    delete the record of a retired job

Lists the jobs of "holdfast job" and of the Go package job. PATTERN is written as for
"holdfast ls". "holdfast show NAME" prints a job's last 20 runs with their errors.

Flags:
  --check    exit with 1 if a job needs attention, or if no job is found
  --pause    wait for a run in progress, then begin no other until --resume. Due
             times in the pause are recorded as paused, and those that were already
             waiting as missed. Only "holdfast job --repeat" runs them later.
  --label TEXT  who pauses the job, and why; default user@host
  --wait D   how long --pause, --resume and --forget wait for a run in progress;
             default: no limit, and 5 s for --forget
  --forget   retire a job, so that it is not overdue for ever. Stop its replicas
             first, or they start a new record.
  --json     one JSON object per job, with its runs; for --forget, the deleted one
  --encoded  as for "holdfast ls"

A healthy job is scheduled (it was not due yet), running, succeeded or paused.
Otherwise it is
  failed    its last attempt ended with an error
  dead      its last attempt was interrupted
  missed    its last due time was left out
  unknown   the store lost the record that said how its last due time went, or whether
            its pause is over; then use --pause or --resume
  overdue   a due time has waited for more than 2 minutes, or waits for a process
            that the last run has left behind
  future    a clock that was ahead has recorded a run; correct it and use --forget

Exit codes:
  0    done
  1    --check: see above; --pause, --resume, --forget: there is no such job
  64   wrong usage
  69   the store could not be asked
  75   the job's lock was still held after --wait, and nothing was changed
  128+N  signal N came
`

// jobs lists, checks or changes jobs.
func (c *command) jobs(ctx context.Context) (int, error) {
	found, err := c.findJobs(ctx)
	switch {
	case err != nil:
		return cli.OK, err
	case len(found) == 0 && (c.changes() || c.check):
		return cli.Failed, c.noJob(ctx)
	case len(found) == 0:
		fmt.Fprintln(c.hints, "No jobs found.")
		return cli.OK, nil
	case c.changes():
		return c.changeJob(ctx, found[0])
	}
	if err := c.writeJobs(found); err != nil {
		return cli.Failed, err
	}
	var unhealthy []string
	for _, info := range found {
		if last := info.Last(); last.State == job.Running && last.Error != "" {
			cli.Warn("%s", plain(fmt.Sprintf(`%s on %s: %s; end that, or give "holdfast job" a --timeout`, info.Name, last.Holder, last.Error)))
		}
		if !info.State.Healthy() {
			unhealthy = append(unhealthy, plain(fmt.Sprintf("%s (%s)", info.Name, info.State)))
		}
	}
	if c.check && len(unhealthy) > 0 {
		return cli.Failed, fmt.Errorf("not healthy: %s", strings.Join(unhealthy, ", "))
	}
	return cli.OK, nil
}

// noJob says why a name or pattern has no job.
func (c *command) noJob(ctx context.Context) error {
	if c.arg == "*" {
		return errors.New("no job has a record on this server and under this prefix")
	}
	if saved, _, _ := c.loadJob(ctx, c.arg); runs.IsRecord(saved.Value) {
		return fmt.Errorf("%q is no job: %w; after a move from once it becomes one by its first due time", c.arg, advice.NameOfOnce.WithName(c.arg))
	}
	return fmt.Errorf("no job %q has a record on this server and under this prefix", c.arg)
}

// findJobs scans the store only for a pattern, so that a frequent check of one job is cheap.
func (c *command) findJobs(ctx context.Context) ([]job.Info, error) {
	if c.changes() || !strings.ContainsAny(c.arg, "*?") {
		_, info, err := c.loadJob(ctx, strings.NewReplacer("%2A", "*", "%3F", "?").Replace(c.arg))
		if info == nil {
			return nil, err
		}
		return []job.Info{*info}, nil
	}
	all, err := job.List(ctx, c.backend)
	matches := pattern(c.arg)
	return slices.DeleteFunc(all, func(info job.Info) bool { return !matches(info.Name) }), err
}

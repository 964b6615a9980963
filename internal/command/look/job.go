package look

import (
	"cmp"
	"context"
	"errors"
	"os"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/command/cli"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// lastRun is the newest run of a job. It is also the JSON under the key last_run.
type lastRun struct {
	State  runs.State `json:"state"`
	Holder string     `json:"holder"`
	Began  time.Time  `json:"began"`
	Ended  *time.Time `json:"ended"`
	Error  string     `json:"error"`

	now time.Time // by the store's clock
}

// loadRecord adds to l what is saved beside its name. A lock is shown even if that cannot be read, for example by
// a user whose rights cover only locks.
func (c *command) loadRecord(ctx context.Context, l *lock) {
	var h guard.State
	if len(l.holders) > 0 {
		h = l.holders[0]
	}
	if c.saver == nil || h.Foreign || h.Places > 0 || h.Value != "" {
		return
	}
	saved, info, err := c.loadJob(ctx, l.name)
	if err != nil {
		if ctx.Err() == nil && !errors.Is(err, guard.ErrUnsupported) {
			c.warnOnce.Do(func() { cli.Fail(os.Stderr, 0, "%s: cannot read the runs of jobs: %v", c.verb, err) })
		}
		return
	}
	l.job, l.lacksValue = info, saved.Value == ""
	run := runs.Latest(saved.Value, saved.Time)
	if run == nil || run.Precedes(h.Token) {
		return
	}
	if info != nil && info.Last().State != "" {
		// The record alone cannot tell that the runner has died.
		a := info.Last()
		run = &runs.Run{State: runs.State(a.State), Holder: a.Holder, Began: a.Began, Ended: a.Ended, Error: a.Error}
	}
	l.run = &lastRun{State: run.State, Holder: run.Holder, Began: run.Began, Error: run.Error, now: cmp.Or(saved.Time, time.Now())}
	if !run.Ended.IsZero() {
		l.run.Ended = &run.Ended
	}
}

// loadJob returns the saved value of a name, and its status if package job has written it.
func (c *command) loadJob(ctx context.Context, name string) (guard.Saved, *job.Info, error) {
	if c.saver == nil {
		return guard.Saved{}, nil, guard.ErrUnsupported
	}
	saved, err := c.saver.Load(ctx, guard.Lease{Name: name})
	if stored, _ := runs.Parse(saved.Value); err != nil || stored.Job == nil {
		return saved, nil, err
	}
	parts, err := cli.NameParts(name)
	if err != nil {
		return saved, nil, err
	}
	info, err := job.Status(ctx, c.locks.Name(parts...))
	if err != nil || info.State == "" {
		return saved, nil, err
	}
	return saved, &info, nil
}

func (r *lastRun) dead() bool { return r != nil && r.State == runs.Dead && r.Ended == nil }

// summary says how the run went and where. It is empty for nil.
func (r *lastRun) summary() string {
	if r == nil {
		return ""
	}
	if r.State == runs.Missed || r.State == runs.Unknown && r.Holder == "" {
		return string(r.State)
	}
	return plain(string(r.State) + " on " + cmp.Or(r.Holder, "an unknown host"))
}

// showRun writes the part of "show" that is about a job.
func (c *command) showRun(r *lastRun) {
	if r == nil {
		return
	}
	c.field("run", r.summary())
	c.field("began", clock(r.Began, r.now)+", "+long(max(0, r.now.Sub(r.Began)))+" ago")
	if r.Ended != nil {
		c.field("took", long(r.Ended.Sub(r.Began)))
	}
	c.field("error", plain(r.Error))
}

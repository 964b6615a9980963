package run

import (
	"errors"
	"flag"
	"fmt"
	"strings"
	"time"
	_ "time/tzdata" // A container may have no zone files.

	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/command/cli"
	"github.com/holdfast-go/holdfast/internal/command/stores"
	"github.com/holdfast-go/holdfast/retry"
)

const jobUsage = `usage: holdfast job --cron EXPR [--tz ZONE] [--once] [flags] NAME -- command [args...]
       holdfast job --repeat [--due TIME] [flags] NAME -- command [args...]
       holdfast job --now [flags] NAME -- command [args...]

Stays and runs the command at each due time, on one of the machines where it was
started. An interrupted run is repeated. After downtime the newest due time runs late.
"holdfast jobs" and "holdfast show NAME" list the runs, and "holdfast jobs --pause NAME"
pauses the job.

  holdfast job --cron '30 2 * * *' --tz Europe/Berlin report -- /usr/bin/report

Flags:
  --cron EXPR      five crontab fields, @daily or '@every 90s' (always in UTC)
  --tz ZONE        the zone of EXPR; default UTC, whatever the machine's zone is. --once
                   needs --tz if EXPR means other times in the machine's zone.
                   If replicas differ in EXPR or ZONE, both schedules are run.
  --once           run what is due and exit, for a crontab line or a timer. It waits
                   for a pending retry, and for another runner's sign of life. A new job
                   runs if it was due within the last minute, or within --catch-up.
  --require-success  with --once: wait for another machine's run too, and exit with 0
                   only if the newest due time has succeeded or was paused
  --retry N        repeat a failed run up to N times, until the next is due; default 0
  --retry-delay D  the pause before each retry; default 10s
  --catch-up D     begin a run only if it is at most D late; default: no limit
  --max-interruptions N  give up a due time after N interrupted attempts; default 3.
                   Until the next due time, a stop by a signal does not count.
  --at-most-once   do not repeat an interrupted run
  --now            run the job by hand and exit. This replaces no scheduled run, and
                   waits for one in progress. In place of the flags above it takes
                   --wait, --no-wait and --conflict-exit of "holdfast run".
  --repeat         like --now, but run the last due time that did not succeed again.
                   Its success cancels a pending retry.
  --due TIME       with --repeat: this due time instead, as in 2027-01-15T02:30:00+01:00
  --timeout D      end an attempt and all that it has started after D; it has then failed
  --ttl D, --label TEXT, --signal-child-only   as for "holdfast run"

The command sees the variables of "holdfast run", HOLDFAST_DUE (RFC 3339 in the zone
of the schedule; the same for all attempts) and HOLDFAST_ATTEMPT (from 1).

A run lasts until all that it has started has ended, so a daemon blocks later runs
until --timeout ends it. "holdfast jobs --check" names it, and fails once a run is due.

In a run, signals and a lost lock reach the command as under "holdfast run". After
TERM, INT, QUIT, or a HUP that ends the command, holdfast exits as the command did,
and the run counts as interrupted unless that was with 0. Between runs these four
signals end holdfast, and USR1 and USR2 are ignored. A failed run, a lost lock and an
outage of the store are logged to stderr; they end holdfast only if it does not stay.

Exit codes:
  that of the command's last attempt; 128+N if signal N ended it, or came between runs
  0    --once: also if nothing is due, or another machine is running the job
  1    --once: the newest due time has failed in an earlier call, which is printed only
       at a terminal; --require-success: it has not succeeded, and nothing is pending
  64   wrong usage; --repeat: there is no such due time
  69   the store refused; with --once, --now or --repeat also if it was silent for 30 s
  75   --once, --now, --repeat: the lock did not become free
  79   --once, --now, --repeat: the lease was lost before the outcome was recorded
  124  --once, --now, --repeat: --timeout has ended the last attempt
  126  the command cannot be started; 127: there is no such command
` + stores.Help

// Job runs "holdfast job" with args and returns the exit code.
func Job(args []string) int {
	o, err := parse("job", args)
	if err != nil {
		return cli.Explain("job", jobUsage, err)
	}
	return o.run()
}

// jobOptions are the flags that only "holdfast job" has.
type jobOptions struct {
	cron, tz               string
	once, now, atMostOnce  bool
	repeat, requireSuccess bool
	due                    time.Time
	retries, limit         int
	retryDelay, catchUp    time.Duration

	// These are set by resolve.
	given    map[string]bool
	schedule job.Schedule
}

func jobFlags(f *flag.FlagSet) *jobOptions {
	j := &jobOptions{}
	f.StringVar(&j.cron, "cron", "", "")
	f.StringVar(&j.tz, "tz", "UTC", "")
	f.BoolVar(&j.once, "once", false, "")
	f.BoolVar(&j.now, "now", false, "")
	f.BoolVar(&j.repeat, "repeat", false, "")
	f.BoolVar(&j.requireSuccess, "require-success", false, "")
	f.Func("due", "", func(s string) (err error) {
		if j.due, err = time.Parse(time.RFC3339Nano, s); err != nil || j.due.IsZero() {
			return errors.New(`want a time with its offset, as in 2027-01-15T02:30:00+01:00; "holdfast jobs --json" prints them`)
		}
		return nil
	})
	f.BoolVar(&j.atMostOnce, "at-most-once", false, "")
	f.IntVar(&j.retries, "retry", 0, "")
	f.IntVar(&j.limit, "max-interruptions", 0, "")
	cli.DurationVar(f, &j.retryDelay, "retry-delay", 10*time.Second)
	cli.DurationVar(f, &j.catchUp, "catch-up", 0)
	return j
}

// resolve checks the parsed flags and builds the schedule.
func (j *jobOptions) resolve(f *flag.FlagSet) error {
	const maxRetries = 10_000
	j.given = cli.Given(f)
	excluded, why := "wait no-wait conflict-exit", "needs --now or --repeat"
	const scheduled = "cron tz once require-success retry retry-delay catch-up at-most-once max-interruptions"
	if j.now {
		excluded, why = scheduled+" repeat", "and --now exclude each other"
	} else if j.repeat {
		excluded, why = scheduled, "and --repeat exclude each other"
	}
	for name := range strings.FieldsSeq(excluded) {
		if j.given[name] {
			return fmt.Errorf("--%s %s", name, why)
		}
	}
	switch {
	case j.given["due"] && !j.repeat:
		return errors.New("--due needs --repeat")
	case j.now || j.repeat:
		return nil
	case j.requireSuccess && !j.once:
		return errors.New("--require-success needs --once")
	case j.cron == "":
		return errors.New("--cron is missing, as in --cron '30 2 * * *'; --now runs a job by hand")
	case j.retries < 0 || j.retries > maxRetries:
		return fmt.Errorf("--retry %d: want 0 to %d", j.retries, maxRetries)
	case j.retries > 0 && j.atMostOnce:
		return errors.New("--retry and --at-most-once exclude each other")
	case j.given["max-interruptions"] && j.limit < 1:
		return fmt.Errorf("--max-interruptions %d: want at least 1", j.limit)
	case j.limit > 0 && j.atMostOnce:
		return errors.New("--max-interruptions and --at-most-once exclude each other")
	case j.given["retry-delay"] && !j.given["retry"]:
		return errors.New("--retry-delay needs --retry, as in --retry 3")
	case j.retryDelay < 0:
		return fmt.Errorf("--retry-delay %v: want 0 or more, as in --retry-delay 1m", j.retryDelay)
	case j.given["catch-up"] && j.catchUp < time.Second:
		return fmt.Errorf("--catch-up %v: want at least 1s, as in --catch-up 1h", j.catchUp)
	}
	zone, err := time.LoadLocation(j.tz)
	if j.tz == "" || j.tz == "Local" || j.tz == "localtime" {
		return fmt.Errorf("--tz %q: want a zone that is the same on every machine, as in --tz Europe/Berlin", j.tz)
	} else if err != nil {
		return fmt.Errorf("--tz %q: unknown zone; case matters, as in --tz Europe/Berlin, America/New_York or UTC", j.tz)
	}
	if words := strings.Fields(j.cron); len(words) > 0 && strings.EqualFold(words[0], "@every") {
		d, err := cli.ParseDuration(strings.Join(words[1:], " "))
		if err != nil {
			return fmt.Errorf("--cron %q: %w", j.cron, err)
		}
		j.cron = "@every " + d.String()
	}
	if j.schedule, err = job.Cron(j.cron, zone); err != nil {
		return fmt.Errorf("--cron: %w", jobError{err})
	}
	if j.once && !j.given["tz"] {
		return checkZone(j.cron, j.schedule, time.Local)
	}
	return nil
}

func (j *jobOptions) policy() (opts []job.Option) {
	if j.atMostOnce {
		opts = append(opts, job.AtMostOnce())
	}
	if j.retries > 0 {
		opts = append(opts, job.Retry(retry.Constant(j.retryDelay).Attempts(j.retries+1)))
	}
	if j.limit > 0 {
		opts = append(opts, job.MaxInterruptions(j.limit))
	}
	if j.catchUp > 0 {
		opts = append(opts, job.CatchUp(j.catchUp))
	}
	if j.requireSuccess {
		opts = append(opts, job.RequireSuccess())
	}
	return opts
}

// stays reports whether holdfast goes on after a run.
func (j *jobOptions) stays() bool { return !j.once && !j.now && !j.repeat }

// cronIsCut reports whether --cron is only the first word of a schedule.
func (j *jobOptions) cronIsCut() bool {
	return len(strings.Fields(j.cron)) == 1 && (j.cron[0] != '@' || strings.EqualFold(j.cron, "@every"))
}

// jobError drops the prefix of package job, since the verb's messages begin with the same word.
type jobError struct{ error }

func (e jobError) Error() string { return strings.TrimPrefix(e.error.Error(), "job: ") }
func (e jobError) Unwrap() error { return e.error }

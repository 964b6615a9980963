// Package run is "holdfast run": a command under a lock.
//
// The command runs as if its caller had started it: it stays in the caller's process group
// and session, with the same terminal, files and signals. holdfast waits beside it, renews
// the lease, and holds the lock until the command and all that it has started are gone. If
// the lease cannot be renewed it ends them before the lease ends, and if holdfast dies, a
// watchdog process kills them.
package run

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/command/cli"
	"github.com/holdfast-go/holdfast/internal/command/stores"
)

const minTTL = time.Second // a quarter of it is what a command gets to end in

// WatchdogCommand is the hidden subcommand that [Watchdog] serves.
const WatchdogCommand = "__watchdog"

const usage = `usage: holdfast run [flags] NAME -- command [args...]

Runs the command while it holds the lock NAME, and waits for the lock first.
NAME is written as holdfast shows names: "order/42" is the lock that a program
calls locks.Class("order").Name("42"). A "/" separates parts; one that belongs
to a part is written %2F, and a percent sign %25.

Flags:
  -w, --wait D        wait at most D for the lock; default: no limit
  -n, --no-wait       do not wait
  -E, --conflict-exit N   exit code when another holds the lock; default 75
  -x, --exclusive     hold the lock alone; the default
  -s, --shared        hold it together with other shared holders, as readers do
  --at-most N         hold it as one of at most N. Like --shared, this gives no
                      HOLDFAST_TOKEN and does not work on a Redlock or Kubernetes.
  --timeout D         end the command and all that it has started after D: TERM, and
                      KILL 5s later. Without --wait, D also limits the wait for the lock.
  --signal-child-only send TERM, INT and QUIT to the command alone; see below
  --ttl D             length of the lease, 1s to 24h; default 30s. It is renewed
                      while the command runs. After a crash of the machine the
                      lock stays taken for at most this long.
  --label TEXT        who holds the lock, for others to see; default host:pid

D is a duration such as 30s, "5 min", 1.5h, 1d or 2w. Only --wait takes a bare
number, as seconds. As in flock, --timeout with a bare number means --wait.

The command runs as without holdfast: with the same terminal, open files and
process group. It sees HOLDFAST_NAME, HOLDFAST_TOKEN (the fencing token: a number
that rises from holder to holder) and HOLDFAST_UNTIL (when the lease ends unless it
is renewed, RFC 3339).

The lock is held until the command and all that it has started have ended, daemons
too. TERM, INT and QUIT reach all of them, in whatever process group; those that
ignore INT or QUIT get TERM, unless the command answers with exit code 0. HUP, USR1 and
USR2 go to the command, or to all of them if they were sent to the process group.

With --signal-child-only, holdfast sends TERM, INT and QUIT to the command alone, so
a script can finish its step or forward the signal. What is left half a second after
the command's end gets TERM. --timeout and a lost lease still reach all of them, and
Ctrl-C still reaches the whole process group.

When the lease cannot be renewed, or is found lost, all of them get TERM a quarter
of the TTL (at most 5s) ahead of the lease's end, and KILL before the end. Elsewhere
than on Linux only the command itself is ended and waited for. What runs as another
user (sudo) or in a container of its own is out of reach.

If holdfast dies, a watchdog process kills all of them, and the lease then expires.
If holdfast is only stopped, they run on without the lock: then only storage that
refuses an old HOLDFAST_TOKEN is safe.

Exit codes:
  the command's own; 128+N if signal N ended it
  64   wrong usage
  69   the store refused, or did not answer in time: the command did not run.
       The time is that of --wait, 1 s with --no-wait, and otherwise 30 s.
  75   another holds the lock: the command did not run (--conflict-exit)
  79   the lease was lost, or could not be renewed, before the command had ended
  124  --timeout has ended the command
  126  the command cannot be started; 127: there is no such command
  128+N  signal N came while waiting for the lock: the command did not run
After HUP, INT, TERM and KILL holdfast ends by the same signal, as the command did.
` + stores.Help

type options struct {
	store                     stores.Config
	label                     string
	noWait, shared, exclusive bool
	childOnly                 bool // --signal-child-only
	atMost                    int
	wait, ttl                 time.Duration // wait: -1 for no limit, 0 for not at all
	every                     time.Duration // for once; else 0
	timeout                   time.Duration // 0 for no limit
	job                       *jobOptions   // for job; else nil
	conflict                  int
	parts                     []string
	tty                       *terminal // at which we were started; nil if there is none
	command                   []string
}

// verb is the subcommand, for messages.
func (o options) verb() string {
	if o.job != nil {
		return "job"
	}
	if o.every > 0 {
		return "once"
	}
	return "run"
}

// takesWait reports whether the verb accepts --wait.
func (o options) takesWait() bool {
	if o.job != nil {
		return o.job.now || o.job.repeat
	}
	return o.every == 0
}

// Main runs "holdfast run" with args and returns the exit code.
func Main(args []string) int {
	o, err := parse("run", args)
	if err != nil {
		return cli.Explain("run", usage, err)
	}
	return o.run()
}

// Flags returns the flags of run, once or job.
func Flags(command string) *flag.FlagSet { return define(command, new(options)) }

func define(command string, o *options) *flag.FlagSet {
	f := new(flag.FlagSet)
	if command == "once" {
		cli.DurationVar(f, &o.every, "every", 0)
	} else {
		cli.DurationVar(f, &o.wait, "wait", -1)
		f.BoolVar(&o.noWait, "no-wait", false, "")
		f.IntVar(&o.conflict, "conflict-exit", cli.Conflict, "")
	}
	switch command {
	case "job":
		o.job = jobFlags(f)
	case "run":
		f.BoolVar(&o.shared, "shared", false, "")
		f.BoolVar(&o.exclusive, "exclusive", false, "")
		f.IntVar(&o.atMost, "at-most", 0, "")
	}
	f.Func("timeout", "", func(s string) (err error) {
		if _, err := strconv.ParseFloat(s, 64); err == nil && command != "once" && (o.job == nil || o.job.cron == "") {
			cli.Warn("--timeout %s is flock's name for --wait; to limit the run, add a unit, as in --timeout %[1]ss", s)
			return f.Set("wait", s)
		}
		o.timeout, err = cli.ParseDuration(s)
		return err
	})
	f.BoolVar(&o.childOnly, "signal-child-only", false, "")
	o.store.Flags(f)
	cli.DurationVar(f, &o.ttl, "ttl", 30*time.Second)
	f.StringVar(&o.label, "label", "", cli.Verbatim)
	return f
}

func parse(command string, args []string) (options, error) {
	o := options{wait: -1, conflict: cli.Conflict}
	f := define(command, &o)
	rest, err := cli.Parse(f, args, false)
	if err != nil {
		return o, err
	}
	given := cli.Given(f)
	limited := given["wait"]
	switch {
	case len(rest) == 0 || rest[0] == "":
		return o, errors.New("the name of the lock is missing")
	case o.job != nil && !slices.Contains(rest[:min(2, len(rest))], "--") && o.job.cronIsCut():
		return o, errors.New(`put the schedule in quotes, as in --cron '30 2 * * *'; "--" and the command must follow the name`)
	case len(rest) == 1 || rest[1] != "--":
		return o, errors.New(`"--" and the command must follow the name; flags come before it, and a URL after --store`)
	case len(rest) == 2 || rest[2] == "":
		return o, errors.New(`no command after "--"`)
	case limited && o.noWait:
		return o, errors.New("--wait and --no-wait exclude each other")
	case limited && o.wait < 0:
		return o, fmt.Errorf("--wait %v: want 0 or more", o.wait)
	case o.timeout < 0:
		return o, fmt.Errorf("--timeout %v: want 0 or more", o.timeout)
	case o.conflict < 0 || o.conflict > 255:
		return o, fmt.Errorf("--conflict-exit %d: want 0 to 255", o.conflict)
	case o.shared && o.exclusive, given["at-most"] && (o.shared || o.exclusive):
		return o, errors.New("--shared, --exclusive and --at-most exclude each other")
	case given["at-most"] && (o.atMost < 1 || o.atMost > math.MaxInt32):
		return o, fmt.Errorf("--at-most %d: want 1 to %d", o.atMost, math.MaxInt32)
	case command == "once" && !given["every"]:
		return o, errors.New("--every is missing, as in --every 1d")
	case command == "once" && (o.every < time.Second || o.every > 366*24*time.Hour):
		return o, fmt.Errorf("--every %v: want 1s to 8784h", o.every)
	case o.ttl < minTTL || o.ttl > guard.MaxTTL:
		return o, fmt.Errorf("--ttl %v: want %v to %v", o.ttl, minTTL, guard.MaxTTL)
	}
	if o.noWait {
		o.wait = 0
	} else if given["timeout"] && !limited && o.takesWait() {
		o.wait = o.timeout // It is also flock's name for --wait.
	}
	o.command = rest[2:]
	name, err := cli.ParseName(rest[0])
	if err == nil {
		o.parts, err = cli.NameParts(name)
	}
	if err == nil && o.job != nil {
		err = o.job.resolve(f)
	}
	return o, err
}

// open returns the lock, and what gives back all that was opened.
func (o options) open(policies ...guard.Option) (guard.Name, func(), error) {
	store, err := stores.Open(o.store)
	switch {
	case err != nil:
		return guard.Name{}, nil, err
	case store.Exclusive && (o.shared || o.atMost > 0):
		store.Close()
		return guard.Name{}, nil, errors.New("this store has only exclusive locks, so --shared and --at-most do not work")
	case o.shared:
		policies = append(policies, guard.Shared())
	case o.atMost > 0:
		policies = append(policies, guard.AtMost(o.atMost))
	}
	policies = append(policies, guard.TTL(o.ttl.Truncate(time.Millisecond)))
	if o.label != "" {
		policies = append(policies, guard.Label(o.label))
	}
	g, err := guard.New(store.Locks, policies...)
	if err != nil {
		store.Close()
		return guard.Name{}, nil, err
	}
	if o.wait >= 0 && o.wait < stores.ConnectWithin { // The handshakes of a slow link would use up the wait.
		store.Connect(g.Name(o.parts...).String())
	}
	return g.Name(o.parts...), func() {
		ctx, cancel := context.WithTimeout(context.Background(), closeWithin)
		defer cancel()
		_ = g.Close(ctx) // what it could not do in time ends by itself
		store.Close()
	}, nil
}

// closeWithin is what the store is given at the end to forget this process.
const closeWithin = 500 * time.Millisecond

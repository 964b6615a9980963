// Package look is "holdfast ls", "show", "watch", "unlock" and "jobs": who holds locks, who waits,
// and how jobs went.
//
// What is asked for goes to stdout. Hints go to stderr, and only if somebody watches.
package look

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"io"
	"os"
	"slices"
	"strings"
	"sync"

	"golang.org/x/term"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/advice"
	"github.com/holdfast-go/holdfast/internal/command/cli"
	"github.com/holdfast-go/holdfast/internal/command/stores"
)

const usage = `usage: holdfast ls [flags] [PATTERN]          list the locks that are taken
       holdfast show [flags] NAME             who holds a lock, who waits for it
       holdfast watch [flags] NAME            the same, whenever it changes
       holdfast unlock [flags] NAME --token N  take a lock away from its holder

NAME is written as for run. In PATTERN a "*" stands for any text and a "?"
for one character; quote it, or the shell may put in files. A NAME that begins
with a dash comes last, after "--".

Flags:
  --encoded     NAME is percent-encoded (%XX). The commands that holdfast suggests use
                this, because shells differ in how they quote special characters.
  --json        one JSON object per line, with the same keys everywhere
  --token N     for unlock: the token of the lease to end, as show prints it

ls scans the store in small steps, without blocking other clients.

For a job ("holdfast once" or OncePer) the last recorded run is shown, in JSON as
last_run. It is claimed (about to start), running, succeeded, failed or dead (it has
not reported for one TTL). After the cool-down only show and watch find the job.
For a scheduled job ("holdfast job" or package job) the last run may also be missed.
show adds its schedule and last 20 runs, in JSON as job; see "holdfast help jobs".

The queue lists processes: a process with many waiting calls appears once.

unlock ends a lease only if it is still valid. The first waiter gets the lock at once.
The old holder notices at its next renewal and may write until then, unless your
database checks fencing tokens. unlock also drops a cached result, and ends the
cool-down of a job so that it can run again.

In JSON, state is held, free, rests (a cool-down or a cached result) or foreign
(another program uses the key). A shared lock has one object for each holder;
their tokens serve for unlock only.

Exit codes:
  0    done
  64   wrong usage
  69   the store could not be asked
  75   unlock: the lease with that token is over, and nothing was changed
  128+N  signal N came
` + stores.Help

// command is what was asked for.
type command struct {
	verb          string
	config        stores.Config
	json, encoded bool
	jobFlags
	token fence.Token
	arg   string // the name, or the pattern of ls and jobs

	backend guard.Store
	locks   *guard.Guard // on backend
	store   guard.Inspector
	saver   guard.Saver // nil if the store saves no values
	out     io.Writer
	hints   io.Writer // nowhere if nobody watches
	wide    bool      // stdout is no terminal: nothing is shortened

	sharesRoundTrips bool // See [stores.Store].

	warnOnce sync.Once // about records that cannot be read
}

var verbs = map[string]func(*command, context.Context) (code int, err error){
	"ls": (*command).ls, "show": (*command).show, "watch": (*command).watch, "unlock": (*command).unlock,
	"jobs": (*command).jobs,
}

// Main runs "holdfast verb" with args and returns the exit code.
func Main(verb string, args []string) int {
	c := &command{verb: verb, out: os.Stdout, hints: io.Discard, wide: !term.IsTerminal(int(os.Stdout.Fd()))}
	switch err := c.parse(args); {
	case err != nil && verb == "jobs":
		return cli.Explain(verb, jobsUsage+stores.Help, err)
	case err != nil:
		return cli.Explain(verb, usage, err)
	}
	if term.IsTerminal(int(os.Stderr.Fd())) {
		c.hints = os.Stderr
	}
	store, err := stores.Open(c.config)
	if err == nil {
		defer store.Close()
		c.sharesRoundTrips = store.SharesRoundTrips
		err = c.use(store.Locks, guard.TTL(min(changeTTL, cmp.Or(store.MaxTTL, changeTTL))))
	}
	if err != nil {
		return cli.Fail(os.Stderr, cli.Usage, "%s: %v", verb, err)
	}
	ctx, stop := cli.Interruptible(context.Background())
	defer stop()
	code, err := verbs[verb](c, ctx)
	if signalled, is := cli.Interrupted(ctx); is {
		return signalled
	}
	switch {
	case errors.Is(err, guard.ErrInvalid):
		code = cli.Usage
	case err != nil && code == cli.OK:
		code = cli.Unavailable
	}
	if err != nil {
		return cli.Fail(os.Stderr, code, "%s: %v", verb, err)
	}
	return code
}

// use sets the store on which the verbs work.
func (c *command) use(store guard.Store, opts ...guard.Option) (err error) {
	c.backend = store
	c.store, _ = guard.As[guard.Inspector](store)
	c.saver, _ = guard.As[guard.Saver](store)
	c.locks, err = guard.New(store, opts...)
	return err
}

// Flags returns the flags of a verb.
func Flags(verb string) *flag.FlagSet { return (&command{verb: verb}).flags() }

func (c *command) flags() *flag.FlagSet {
	f := new(flag.FlagSet)
	c.config.Flags(f)
	f.BoolVar(&c.json, "json", false, "")
	f.BoolVar(&c.encoded, "encoded", false, "")
	if c.verb == "unlock" {
		f.Int64Var((*int64)(&c.token), "token", 0, "")
	}
	if c.verb == "jobs" {
		c.jobFlags.define(f)
	}
	return f
}

// parse reads flags before and after the name.
func (c *command) parse(args []string) error {
	f := c.flags()
	names, err := cli.Parse(f, args, true)
	if err == nil {
		err = c.jobFlags.resolve(cli.Given(f))
	}
	if err != nil {
		return err
	}
	lists := c.verb == "ls" || c.verb == "jobs" && !c.changes()
	switch {
	case len(names) > 1 && lists:
		return errors.New("more than one pattern; quote it, or the shell puts in files")
	case len(names) > 1:
		return errors.New("more than one name")
	case lists && len(names) == 0:
		names = []string{"*"}
	case len(names) == 0 || names[0] == "":
		return errors.New("the name of the lock is missing")
	case c.verb == "unlock" && c.token <= 0:
		return errors.New("--token is missing: it selects the lease to end; holdfast show prints it")
	}
	switch {
	case c.encoded:
		c.arg, err = cli.ParseEncoded(names[0])
	case lists:
		c.arg, err = cli.ParsePattern(names[0])
	default:
		c.arg, err = cli.ParseName(names[0])
	}
	return err
}

// offer is a command to copy that does verb with a name, on the same server.
func (c *command) offer(verb, name string, more ...string) string {
	words := []string{"holdfast", verb}
	if stored, _ := cli.StoredName(name); cli.IsWord(name) && stored == name {
		words = append(words, name)
	} else {
		words = append(words, "--encoded", encode(name))
	}
	return advice.OnStore(strings.Join(append(words, more...), " "))
}

// lock is what is known of a name.
type lock struct {
	name    string
	holders []guard.State // or one that rests, or is another program's
	line    []guard.State
	run     *lastRun  // nil unless it is a job
	job     *job.Info // nil unless it is a job of package job

	lacksValue bool // The store has answered that no value or record is saved beside the name.
}

// isUnknown reports whether the store has nothing at all under l's name.
func (l lock) isUnknown() bool { return l.lacksValue && len(l.holders) == 0 && len(l.line) == 0 }

func (c *command) look(ctx context.Context, name string) (l lock, err error) {
	l.name = name
	l.holders, l.line, err = c.store.Inspect(ctx, name)
	slices.SortFunc(l.holders, func(a, b guard.State) int { return cmp.Compare(a.Token, b.Token) })
	if err == nil {
		c.loadRecord(ctx, &l)
		err = context.Cause(ctx) // A read that was cut short must not look as if there were no record.
	}
	if len(l.holders) == 0 && l.run == nil && l.job == nil { // It may be a misplaced address.
		l.name = cli.MaskAddress(name)
	}
	return l, err
}

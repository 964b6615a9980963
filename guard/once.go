package guard

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

// OncePer runs fn unless it has run in this period already, in any process. Call it on every replica when
// the work is due, and only then. It returns
//   - (true, fn's error) if fn ran,
//   - (false, nil) if a run began within nine tenths of period, or a live process is running it now,
//   - (false, error) otherwise. Then fn may not have run anywhere.
//
// Prefer package job if each due time matters: it repeats a run whose process died, catches up on
// one that was missed, and follows daylight saving. Prefer OncePer for a cool-down without a calendar,
// such as one reminder a day for each user, since its record expires by itself.
//
// Set period to the shortest time between two scheduled runs: 24 hours for daily work, 28 days for monthly
// work. It can be 100 ms to 366 days. Give the Guard a TTL below the period, and do not use n for anything else.
//
// # The cool-down
//
// Every run uses up the period, even if it fails, panics, loses its lease or dies with its process. The name
// then stays taken for nine tenths of a period from the start, since schedules and clocks are not exact. So if a
// run starts late by more than a tenth, the next one is skipped, and a caller that asks all the time gets more
// than one run per period. [Remember] keeps a result for an exact time. If the store loses its data, fn may run a
// second time.
//
// Runs do not overlap. A call during a run that has outlasted its cool-down is skipped, after up to 5 s in which it
// checks that the run is alive. That can take twice as long on a slow link, or if the clocks differ. Two heartbeats
// that a partition has delayed can make a run that has just ended seem alive.
//
// To run failed work again before the next period, end the cool-down with [Break] or "holdfast unlock". OncePer
// recognizes that by finding the name free before the recorded end of the cool-down. If that end passes before a
// call has read the history, the call may still be skipped.
//
// # Outages
//
// OncePer tries an unreachable store for 30 s, or for [Wait] if that is longer. It waits for a restart grace
// for up to one period more.
//
// If the name is taken and no run is recorded, as when a replica died just before it began, OncePer goes on
// asking for up to a minute, or longer with a Wait above 30 s. It then returns an [ErrHeld].
//
// The name is reserved for the whole cool-down before fn is called, so an outage does not cancel fn during that
// time. With restart grace, and so on a Redlock, an outage that is longer than redisstore.MaxTTL does cancel it.
//
// # A changed period
//
// A new period counts from the last recorded run. But a shorter one does not end the lease of a run without an
// outcome, which may be cut off and still working. Calls return ErrHeld until the old cool-down is over or is broken.
// While replicas use different periods, the shortest applies: once a call with it has found the work due, any replica
// may be the one that runs it. Where several clocks measure a cool-down, as on a Redlock, they may disagree about its
// end. After a change to a longer period, a call at that moment can mistake the expiry for a Break and run early.
//
// # The history
//
// The last 20 runs are saved beside the lock for two periods and an hour, with holder, outcome and up to 256 bytes
// of fn's error. Before the release OncePer waits for the outcome to be saved, for the longest of 2 s, [ReleaseWithin]
// and three round trips, or for up to 30 s if the start could not be saved either.
//
// If the store is no [Saver], or the rights to saved values are missing, OncePer keeps no history. It then assumes that
// whoever has reserved the cool-down has begun the run, so a replica that is cut off between the two makes the others
// skip that period. Give all replicas the same rights: one that cannot read the history which the others keep waits
// for the end of their run, and returns ErrHeld after 30 to 60 s.
func OncePer(ctx context.Context, n Name, period time.Duration, fn func(context.Context) error) (ran bool, err error) {
	if fn == nil {
		return false, invalid("OncePer: the function is nil")
	}
	if period < 100*time.Millisecond || period > 366*24*time.Hour {
		return false, rangeError("OncePer", period, "100ms to 8784h")
	}
	if err := n.exclusive("OncePer"); err != nil {
		return false, err
	}
	o := &once{name: n, period: period, coolDown: period / 10 * 9, called: time.Now()}
	ran, err = o.do(ctx, fn)
	if !ran {
		err = enclosing(ctx).innerError(notBegun(n.name, err))
	}
	return ran, err
}

// once is one call of OncePer. The lease and its cool-down keep a job from running twice, also
// beside releases that know no record. The record keeps it from being skipped by mistake.
type once struct {
	name     Name
	period   time.Duration
	coolDown time.Duration
	called   time.Time

	givenUp fence.Token // of a lease that this call lost before its run; what is left of it is no run
	watched sighting
}

// longestOutage keeps the sums of limits from overflowing.
const longestOutage = 100 * 366 * 24 * time.Hour

func (o *once) do(ctx context.Context, fn func(context.Context) error) (bool, error) {
	p := &plan{
		outage: max(outageLimit, min(o.name.waits(), longestOutage)), attemptTimeout: 1500 * time.Millisecond, ownLease: true,
		elects: true, settles: func(s State) bool { return s.Rests },
	}
	// The tag tells others that this lease is no run until the record says so.
	_, p.tagged = As[Saver](o.name.guard.store)
	// Most refusals last for the few round trips in which another replica starts.
	for since, rest := o.called, 10*time.Millisecond; ; rest = min(2*rest, time.Second/4) {
		c, err := acquire(ctx, o.name, 0, p)
		held, isHeld := err.(*HeldError) //nolint:errorlint // a joined one is more than "held"
		switch grace := graceLeft(err); {
		case err == nil:
			var ran bool
			if ran, err = o.attempt(c, fn); !ran && errors.Is(err, errNoRecord) {
				untagged := *p
				p, untagged.tagged = &untagged, false
				continue
			}
			if ran || ctx.Err() != nil || !errors.Is(err, ErrLost) {
				return ran, err
			}
			o.givenUp = c.token()
		case isHeld:
			if skip, err := o.refused(untraced.Context(ctx), held.State); skip || err != nil {
				return false, err
			}
			if held.RetryIn > 0 {
				rest = min(rest, held.RetryIn+time.Millisecond)
			}
			held.Waited = time.Since(o.called)
		case grace > 0 && ctx.Err() == nil && time.Since(o.called)+grace < o.period+p.outage:
			since = time.Now()
		default:
			return false, err
		}
		if time.Since(since) >= p.outage+min(outageLimit, o.name.guard.policy.ttl) {
			return false, err
		}
		pause(ctx, rest)
	}
}

// graceLeft returns how long a restarted store says that it will go on refusing.
func graceLeft(err error) time.Duration {
	var restarted interface{ RetryAfter() time.Duration }
	if errors.Is(err, ErrUnavailable) && errors.As(err, &restarted) {
		return restarted.RetryAfter()
	}
	return 0
}

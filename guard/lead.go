package guard

import (
	"context"
	"errors"
	"time"
)

// A leader waits for its release, which may be the first to show that the term was lost.
var leading = &plan{ownLease: true, elects: true, ownLabel: true, patient: true, endless: true}

// Lead waits until this process is the leader, and runs fn. Call it on every replica. The
// context that fn gets ends when leadership is lost; once fn has returned Lead waits for its
// next term. The next leader starts only after fn has returned, or once the lease is over.
// Lead waits without limit, whatever n's options say, also while the store is unreachable.
//
// Lead ends when fn has returned by itself, and returns what fn returned. So if fn gives up at each
// error, a short outage of some server can leave the fleet without a leader. Handle such errors in fn, or
// call Lead again. But if fn fails and the release shows that the lease was lost, Lead takes that for
// the reason, and waits for its next term.
//
// When ctx ends Lead returns what fn returned if this process was the leader, else ctx's cause. It also returns
// an error that does not go away by waiting, such as [ErrClosed], or a password that has never worked
// or that the store has refused for two minutes.
//
// [Guard.Shutdown] cancels fn's context with the cause ErrClosed, and Lead then returns that, joined
// with fn's error. A process that ends without Shutdown should call [Guard.Close] after Lead.
// Otherwise a standby's entry stays in the store's queue for a moment, and can delay the next leader.
func Lead(ctx context.Context, n Name, fn func(context.Context) error) error {
	if fn == nil {
		return invalid("Lead: the function is nil")
	}
	if err := n.exclusive("Lead"); err != nil {
		return err
	}
	for {
		t := serveTerm(ctx, n, fn)
		if decideLead(t) != leadStandsAgain {
			return t.err
		}
		pause(ctx, time.Second/4) // MaxWaiters and Backoff may have refused it at once.
	}
}

// serveTerm waits for the lock, calls fn, and returns how the term has ended.
func serveTerm(ctx context.Context, n Name, fn func(context.Context) error) termFacts {
	var t termFacts
	t.err = do(ctx, n, -1, leading, func(term context.Context) error {
		t.own = fn(term)
		t.wasLeader, t.endedBeforeCaller = Holds(term, n), ctx.Err() == nil
		wasShutDown := t.endedBeforeCaller && errors.Is(context.Cause(term), ErrClosed)
		if wasShutDown && !errors.Is(t.own, ErrClosed) {
			t.own = errors.Join(t.own, ErrClosed) // The leader has not resigned, whatever fn returns.
		}
		return t.own
	})
	t.callerLeft = ctx.Err() != nil
	return t
}

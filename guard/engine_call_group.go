package guard

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// group is several calls that guard one piece of work.
type group struct {
	groupTerms

	calls  map[string]*call // It has the calls by name, and is complete before the work begins.
	last   *call            // The work runs with this call's context. It is nil until the work begins.
	cancel func(error)      // It ends the work when one of the leases is lost.
	ahead  lookahead        // It asks for free names before their calls begin.

	lost context.Context // It is [nest.lost] for any of the leases.
	lose context.CancelCauseFunc
}

// groupTerms says how a group holds its names.
type groupTerms struct {
	allowance allowance // The work may outlast its caller by this much.

	// isRequest says that the names are those of a handler, and wait as a single lock does under [Do]. They share one
	// wait, an overload may pass them over, and MaxHold begins with the work.
	isRequest bool

	// isOneLock says that the names are spellings of the last one, and so are lost together.
	isOneLock bool
}

// maxNested is how many calls of a group the observers see nested in each other. Further ones are siblings, since each
// lookup in a context walks through all its parents.
const maxNested = 64

// runUnder acquires the names in their order, runs fn under all of them, and releases them.
func runUnder(ctx context.Context, names []Name, terms groupTerms, fn func(context.Context) error) (ran bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	together := &plan{expendable: terms.isRequest}
	together.group = &group{groupTerms: terms, calls: make(map[string]*call, len(names)), cancel: cancel}
	together.group.lost, together.group.lose = context.WithCancelCause(context.Background())
	later := *together
	later.sharesWait = true
	var calls []*call
	var previous *call
	returned := false
	defer func() {
		defer together.group.ahead.close(names[0].guard.policy.releaseWithin)()
		err = finishAll(calls, returned, err)
		if together.group.last != nil { // The work began, and may have panicked.
			for _, c := range calls {
				c.noteEnd(err)
			}
		}
	}()
	for i, n := range names {
		together.group.ahead.advance(previous, n, names[i+1:])
		p := together
		if terms.isRequest && len(calls) > 0 {
			n, p = n.lessWait(time.Since(calls[0].began)), &later
		}
		c, err := acquire(ctx, n, n.waits(), p)
		if err != nil {
			returned = true
			return false, err
		}
		calls, together.group.calls[n.name], previous = append(calls, c), c, c
		if len(calls) <= maxNested {
			ctx = c.ctx
		}
	}
	last := calls[len(calls)-1]
	fenced, stop := context.WithCancel(fencedBy(last.work, calls)) // It ends before any of the leases is released.
	defer stop()
	last.work, together.group.last = fenced, last
	last.noteProgress()
	if terms.allowance.length > 0 {
		beginOvertime(terms.allowance, calls...)
	}
	if terms.isRequest {
		for _, c := range calls {
			c.limitHold()
		}
	}
	if terms.isOneLock {
		defer together.group.loseTogether()()
	}
	err = fn(last.workContext())
	returned = true
	return true, err
}

// loseTogether releases the other leases of g once one is lost, even if the work hangs. So breaking one name frees all.
// After MaxHold it releases nothing, since each lease then has to expire. Call stop before the calls finish.
func (g *group) loseTogether() (stop func()) {
	released := make(chan struct{})
	stopWatching := context.AfterFunc(g.lost, func() {
		defer close(released)
		first, _ := errors.AsType[*LostError](context.Cause(g.lost))
		if first.Reason == LostMaxHold {
			return
		}
		for name, c := range g.calls {
			if name != first.Name {
				c.lose(c.term, first.Reason, first.Err)
				c.term.Drop()
				c.undo(c.currentLease())
			}
		}
	})
	return func() {
		if !stopWatching() {
			<-released
		}
	}
}

// finishAll releases the leases at the same time, so that their time limits do not add up.
func finishAll(calls []*call, returned bool, workErr error) error {
	losses := make([]error, len(calls))
	var releases sync.WaitGroup
	var inner chan struct{} // Observers see the calls end from the inside out.
	for i, c := range slices.Backward(calls) {
		if returned {
			c.exit = exitOf(workErr)
		}
		if last := c.plan.group.last; last != nil && c != last { // The work has seen only that call.
			c.gaveUp = last.gaveUp
		}
		finished := make(chan struct{})
		if c.observed != nil {
			c.observed.inner, inner = inner, finished
		}
		releases.Go(func() {
			defer close(finished)
			losses[i] = c.finish(nil)
		})
	}
	releases.Wait()
	errs := slices.DeleteFunc(losses, func(lost error) bool { return lost == nil || errors.Is(workErr, lost) })
	if workErr != nil {
		errs = slices.Insert(errs, 0, workErr)
	}
	if len(errs) == 1 {
		return errs[0]
	}
	return errors.Join(errs...)
}

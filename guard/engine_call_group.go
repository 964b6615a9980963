package guard

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/fence"
)

// group is several calls that guard one piece of work.
type group struct {
	calls  map[string]*call // It has the calls by name, and is complete before the work begins.
	last   *call            // The work runs with this call's context. It is nil until the work begins.
	cancel func(error)      // It ends the work when one of the leases is lost.

	lost context.Context // It is [nest.lost] for any of the leases.
	lose context.CancelCauseFunc
}

// maxNested is how many calls of a group the observers see nested in each other. Further ones are siblings, since each
// lookup in a context walks through all its parents.
const maxNested = 64

// runUnder acquires the names in their order, runs fn under all of them, and releases them. fn may go on for
// overtime after ctx has ended.
func runUnder(ctx context.Context, names []Name, overtime time.Duration, fn func(context.Context) error) (ran bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	together := &plan{group: &group{calls: make(map[string]*call, len(names)), cancel: cancel}}
	together.group.lost, together.group.lose = context.WithCancelCause(context.Background())
	var calls []*call
	returned := false
	defer func() {
		err = finishAll(calls, returned, err)
		if together.group.last != nil { // The work began, and may have panicked.
			for _, c := range calls {
				c.noteEnd(err)
			}
		}
	}()
	for _, n := range names {
		c, err := acquire(ctx, n, n.waits(), together)
		if err != nil {
			returned = true
			return false, err
		}
		calls, together.group.calls[n.name] = append(calls, c), c
		if len(calls) <= maxNested {
			ctx = c.ctx
		}
	}
	last := calls[len(calls)-1]
	fenced, stop := context.WithCancel(fencedBy(last.work, calls)) // Done and Err need not pass each grant.
	defer stop()
	last.work, together.group.last = fenced, last
	last.noteProgress()
	if overtime > 0 {
		beginOvertime(allowance{length: overtime}, calls...)
	}
	err = fn(last.workContext())
	returned = true
	return true, err
}

// fencedBy adds the tokens of calls to ctx, so that a fence checks all of them.
func fencedBy(ctx context.Context, calls []*call) context.Context {
	var names []string
	for _, c := range calls {
		if c.token() != 0 {
			ctx, names = c.withGrant(ctx), append(names, c.name)
		}
	}
	if names == nil {
		return ctx
	}
	return fence.By(ctx, names...)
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

package lockpage

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/guard"
)

// This file alone decides whether the store's answers are new and complete enough for a statement. The page
// gives good news about other processes only if the matching method here returns no doubt.

// recent is how old an answer may be. It allows three looks to take turns among the held locks.
const recent = 3 * lookEvery

// survey is all that the page has learned from the store.
type survey struct {
	blind       doubt     // It says why the page asks about no lock at all.
	at          time.Time // The last look began then.
	service     service
	polls       bool // Waiters do not queue at this store.
	scan        lockScan
	answers     map[string]answer // It is never modified once a viewer has it.
	uninspected int               // The last look has left the queues of this many held locks unknown.
}

// doubt is a clause that says why something is not known. It is empty if the thing is known.
type doubt string

// These doubts last as long as the Page.
const (
	noStore     doubt = "the page has no store to look into (see lockpage.Store)"
	namesHidden doubt = "with HideNames the page does not ask the store about locks"
)

func (d doubt) isLasting() bool { return d == noStore || d == namesHidden }

// aboutStore returns why nothing at all is known of other processes.
func (v *survey) aboutStore() doubt {
	if v.service.failed > 0 {
		return doubt("the lock store does not answer, at least since " + clock(v.service.since, v.at))
	}
	return v.blind
}

// aboutAll returns why a process may wait for some lock without the page knowing it.
func (v *survey) aboutAll() doubt {
	if d := cmp.Or(v.aboutStore(), v.aboutScan(), v.aboutQueuing()); d != "" {
		return d
	}
	if n := v.uninspected; n > 0 {
		return doubt(count(n, "held lock") + plural(n, " was", " were") + " not inspected in the last " + brief(recent))
	}
	return ""
}

// aboutQueuing returns why a process that waits may be missing from a queue that was inspected.
func (v *survey) aboutQueuing() doubt {
	if v.polls {
		return "on this store waiters poll instead of queuing"
	}
	if v.at.Sub(v.service.back) < recent { // Their entries have expired in the outage.
		return "the lock store has only just come back"
	}
	return ""
}

// aboutWaiters returns why other processes may wait for a lock without the page knowing it.
func (v *survey) aboutWaiters(name string) doubt { return cmp.Or(v.aboutQueue(name), v.aboutQueuing()) }

// aboutScan returns why a held lock may be missing from the answers.
func (v *survey) aboutScan() doubt {
	switch err := v.scan.err; {
	case v.scan.tooMany:
		return doubt("the store has over " + number(maxScan) + " locks")
	case errors.Is(err, context.DeadlineExceeded):
		return doubt("the search of the store did not finish within " + brief(lookLimit))
	case err != nil:
		return doubt("the search of the store has failed (" + reason(err) + ")")
	}
	return ""
}

// aboutQueue returns why the queue of a lock is not known, or whether it has further shared holders.
func (v *survey) aboutQueue(name string) doubt {
	if d := v.aboutStore(); d != "" {
		return d
	}
	switch a := v.answers[name]; {
	case a.err != nil:
		return doubt("the lock could not be inspected (" + reason(a.err) + ")")
	case !v.isInspected(a):
		return doubt("the lock was not inspected in the last " + brief(recent))
	}
	return ""
}

// aboutHolder returns why it is not known whether a lock is held, and by whom. A scan is enough for that.
func (v *survey) aboutHolder(name string) doubt {
	d := v.aboutQueue(name)
	a := v.answers[name]
	if v.aboutStore() != "" || a.err != nil {
		return d
	}
	isAsNewAsScan := v.scan.at.Sub(a.at) < recent
	if isAsNewAsScan || v.aboutScan() == "" {
		return ""
	}
	return d
}

func (v *survey) isInspected(a answer) bool { return a.err == nil && v.at.Sub(a.inspected) < recent }

// answer returns what the store has said of a lock. A complete scan has answered for all of them.
func (v *survey) answer(name string) answer {
	a, found := v.answers[name]
	if !found && v.aboutScan() == "" {
		a.at = v.scan.at
	}
	return a
}

// reason returns the text of a store's error.
func reason(err error) string {
	if !errors.Is(err, guard.ErrUnavailable) && errors.Is(err, context.DeadlineExceeded) {
		return "no answer in time"
	}
	return visibleLines(strings.TrimPrefix(err.Error(), guard.ErrUnavailable.Error()+": "))
}

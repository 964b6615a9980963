package redlock

import (
	"context"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

const (
	cleanFor  = 5 * time.Minute // how long a node is asked to give up what it may still grant
	cleanMost = 10_000          // leases in its list
)

// dirty is a lease that a node may have granted, or may grant yet.
type dirty struct {
	lease guard.Lease
	until time.Time
}

// clean releases l at the node in the background until it is confirmed: a grant
// on its way to a node that hangs must not outlive the node's sleep.
func (n *node) clean(l guard.Lease) {
	if !n.withdraw(l.Owner) {
		n.cleanSent(l)
	}
}

// cleanSent is clean for an owner that the node has heard of.
func (n *node) cleanSent(l guard.Lease) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.dirty) >= cleanMost {
		n.dirty = n.dirty[1:] // it ends by itself
	}
	n.dirty = append(n.dirty, dirty{l, time.Now().Add(cleanFor)})
	if !n.cleaning {
		n.cleaning = true
		go n.sweep()
	}
}

// abandoned is l for a release that is to refuse also what still comes. A rest
// needs the token.
func abandoned(l guard.Lease) guard.Lease {
	if l.Rest == 0 {
		l.Token = 0
	}
	return l
}

// left is the lease with what is left of its rest, so that it ends on all nodes at the same time.
func (d dirty) left() guard.Lease {
	l, since := d.lease, time.Since(d.until.Add(-cleanFor))
	l.Rest = max(0, l.Rest-since).Truncate(time.Millisecond)
	return l
}

func (n *node) sweep() {
	pause := 10 * time.Millisecond
	for {
		n.mu.Lock()
		if len(n.dirty) == 0 {
			n.cleaning, n.dirty = false, nil
			n.mu.Unlock()
			return
		}
		next := n.dirty[0]
		n.mu.Unlock()

		ctx, cancel := context.WithTimeoutCause(untraced.Background, time.Second, errNodeLimit)
		err := storekit.Call(panicked, func() error { return n.Store.Release(ctx, abandoned(next.left())) })
		cancel()
		if err == nil || isLost(err) || permanent(err) && !storekit.IsPanic(err) || time.Now().After(next.until) {
			pause = 10 * time.Millisecond
			n.mu.Lock()
			n.answeredLocked()
			if len(n.dirty) > 0 && n.dirty[0] == next {
				n.dirty = n.dirty[1:]
			}
			n.mu.Unlock()
			continue
		}
		time.Sleep(pause)
		pause = min(2*pause, time.Second)
	}
}

package redlock

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

const (
	cleanFor  = 5 * time.Minute // how long a node is asked to give up what it may still grant
	cleanMost = 10_000          // leases in its list

	cleanAtOnce = 64 // This many releases may be in flight. A redisstore sends them in a few pipelines.
)

// dirty is a lease that a node may have granted, or may grant yet.
type dirty struct {
	lease guard.Lease
	until time.Time
}

// clean releases l at the node in the background until it is confirmed: a grant
// on its way to a node that hangs must not outlive the node's sleep.
func (n *node) clean(l guard.Lease) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.dirty) >= cleanMost {
		n.forgetLocked(n.dirty[0]) // It ends by itself.
		n.dirty = n.dirty[1:]
	}
	n.dirtyNames[l.Name]++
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

// sweep works off the list. Waiters are queued behind its entries, so a node that answers gets many
// releases at once. One that does not answer gets one at a time.
func (n *node) sweep() {
	const firstPause = 10 * time.Millisecond
	pause, width := firstPause, 1
	for {
		batch := n.takeDirty(width)
		if len(batch) == 0 {
			return
		}
		var releases sync.WaitGroup
		var failed atomic.Bool
		for _, d := range batch {
			releases.Go(func() {
				if !n.releaseDirty(d) {
					failed.Store(true)
				}
			})
		}
		releases.Wait()
		if failed.Load() {
			time.Sleep(pause)
			pause, width = min(2*pause, time.Second), 1
		} else {
			pause, width = firstPause, cleanAtOnce
		}
	}
}

// takeDirty removes the first leases from the list. If there are none, the sweep is over.
func (n *node) takeDirty(most int) []dirty {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.dirty) == 0 {
		n.cleaning, n.dirty = false, nil
		return nil
	}
	batch := n.dirty[:min(most, len(n.dirty))]
	n.dirty = n.dirty[len(batch):]
	return batch
}

// releaseDirty reports whether d is dealt with. Otherwise it puts d back at the front of the list, if there is room.
func (n *node) releaseDirty(d dirty) bool {
	ctx, cancel := context.WithTimeoutCause(untraced.Background, time.Second, errNodeLimit)
	defer cancel()
	err := storekit.Call(panicked, func() error { return n.Store.Release(ctx, abandoned(d.left())) })
	hopeless := permanent(err) && !storekit.IsPanic(err) || time.Now().After(d.until)
	n.mu.Lock()
	defer n.mu.Unlock()
	if err == nil || isLost(err) || hopeless {
		n.answeredLocked()
		n.forgetLocked(d)
		return true
	}
	if len(n.dirty) < cleanMost {
		n.dirty = slices.Insert(n.dirty, 0, d)
	} else {
		n.forgetLocked(d)
	}
	return false
}

// forgetLocked stops counting a lease that is dealt with or given up.
func (n *node) forgetLocked(d dirty) {
	name := d.lease.Name
	n.dirtyNames[name]--
	if n.dirtyNames[name] == 0 {
		delete(n.dirtyNames, name)
	}
}

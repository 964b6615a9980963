package memstore

import (
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/recheck"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// errOutage is like the error of a refused connection: it is temporary, and the request has not run.
var errOutage = storekit.NeverSent(storekit.Unavailable(errors.New("memstore: simulated outage")))

// Lose makes the store lose the lock n, as a server does whose key was evicted. It ends the leases of all
// holders of that name, whichever Guard they use, and the next waiter gets the lock. Fencing tokens keep
// rising, and saved values stay. Lose may be called from the work under the lock.
//
// When Lose returns, the context of that work has been cancelled with a [*guard.LostError], as after a
// renewal that found the lease gone. The handler of an httpguard.Idempotent inside that work is cancelled
// a moment later, and so is an inner call with [guard.RunToCompletion]. During an outage, or if s is the node
// of a Redlock, a holder has to find out by its own requests, and so does a call whose work has not begun yet.
// To test a holder that goes on unaware, use [Store.Break].
//
// If nobody holds n, Lose changes nothing and returns a [guard.ErrInvalid]. A cool-down or a cached result
// has no holder.
func (s *Store) Lose(n guard.Name) error {
	owners := s.dropHolders(n.String())
	if len(owners) == 0 {
		return fmt.Errorf("%w: memstore cannot lose %q, because nobody holds it", guard.ErrInvalid, n)
	}
	recheck.Now(s, owners)
	s.wakeWaiters(n.String()) // This comes last, so that the old work is cancelled before a waiter's begins.
	return nil
}

// dropHolders removes the leases on name, also during an outage, and returns their owners.
func (s *Store) dropHolders(name string) (owners []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.names[name]
	if e == nil {
		return nil
	}
	e.Expire(time.Now())
	for _, h := range e.Holders {
		owners = append(owners, h.Owner)
	}
	e.Holders = nil
	return owners
}

func (s *Store) wakeWaiters(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.names[name]; e != nil {
		e.wakeAll()
	}
}

// SetOutage begins an outage of the store if on is true, and otherwise ends it. During an outage every
// request fails at once with a [guard.ErrUnavailable], as if the server refused connections, and calls
// that are waiting notice that too. The store keeps its data, and its leases go on expiring. So running
// work survives a short outage, and loses its lock in one that lasts until its lease ends.
//
// The outage is the same for all Guards. To cut off only one, or to make requests hang, give that
// Guard a [guard.Layer].
func (s *Store) SetOutage(on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	begins := on && !s.outage
	s.outage = on
	if !begins {
		return
	}
	for _, e := range s.names {
		e.wakeAll() // A real waiter asks again when it loses its connection.
	}
}

// wakeAll makes the waiters ask again, and a holder with Keep give its lease back.
func (e *entry) wakeAll() {
	for _, c := range e.channels {
		signal(c)
	}
}

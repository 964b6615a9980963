package pgstore

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/timers"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

const (
	firstLook = 2 * time.Millisecond
	slowLook  = 100 * time.Millisecond
	alive     = 2 * time.Second // a waiter that does not ask again in time has left, see holdfast_request
)

// waiters are those of this process that have a place in a line. While there are any, one
// goroutine asks the server whose turn it is, in one statement for all names.
type waiters struct {
	mu      sync.Mutex
	byOwner map[string]*waiter
	came    chan struct{} // somebody has come; nil if nobody looks
	heard   time.Time     // when the last notification came
}

type waiter struct {
	name    string
	wake    chan struct{} // has room for one
	holders storekit.Holders
	until   time.Time // asks again before this, or has left
	rest    string    // it was told of
}

// wait returns the channels for the refusal of r.
func (s *Store) wait(r guard.Request, retryIn time.Duration) (wake <-chan struct{}, holders <-chan guard.State) {
	ws := &s.waiters
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w := ws.byOwner[r.Owner]
	if w == nil {
		w = &waiter{name: r.Name, wake: make(chan struct{}, 1), holders: storekit.NewHolders()}
		ws.byOwner[r.Owner] = w
		if ws.came == nil {
			ws.came = make(chan struct{}, 1)
			go s.watch(ws.came)
			if s.listen != nil {
				s.started.Do(func() { go s.keepListening() })
			}
		}
		fire(ws.came)
	}
	w.until = time.Now().Add(retryIn + alive)
	return w.wake, w.holders
}

func (ws *waiters) drop(owner string) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	delete(ws.byOwner, owner)
}

// list returns the names and owners of all that wait, or makes its caller the last to look.
func (ws *waiters) list() (names, owners []string) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	now := time.Now()
	for owner, w := range ws.byOwner {
		if now.After(w.until) {
			delete(ws.byOwner, owner)
			continue
		}
		names, owners = append(names, w.name), append(owners, owner)
	}
	if len(names) == 0 {
		ws.came = nil
	}
	return names, owners
}

// watch looks until nobody waits.
func (s *Store) watch(came <-chan struct{}) {
	holdersRead := time.Now()
	for pause := firstLook; ; {
		select {
		case <-came: // its holder may leave soon, or have left while we were told to wait
			time.Sleep(firstLook)
		case <-timers.After(pause):
		}
		names, owners := s.waiters.list()
		if len(names) == 0 {
			return
		}
		withHolders := time.Since(holdersRead) >= holdersEvery
		if withHolders {
			holdersRead = time.Now()
		}
		pause = s.look(names, owners, withHolders)
	}
}

// look wakes those who should ask again, and returns when to look next.
func (s *Store) look(names, owners []string, withHolders bool) time.Duration {
	ctx, cancel := context.WithTimeout(untraced.Background, alive)
	defer cancel()
	var called, holders string
	var pause int64
	holdersColumn := "''"
	if withHolders {
		holdersColumn = s.newHolders()
	}
	err := s.ask(ctx, `SELECT called, pause, `+holdersColumn+` FROM `+s.qualified("holdfast_called")+`(string_to_array(`+s.configured("$1::text")+`, E'\n'), string_to_array($2, E'\n'))`,
		[]any{strings.Join(names, "\n"), strings.Join(owners, "\n")}, &called, &pause, &holders) // each driver has its own arrays
	if err != nil {
		return slowLook // waiters ask by themselves when a lease may be over
	}
	s.waiters.report(holders)
	for c := range strings.FieldsSeq(called) {
		s.waiters.call(c[:22], c[22:])
	}
	if s.waiters.hears() {
		return slowLook
	}
	return time.Duration(pause) * time.Microsecond
}

// call wakes a waiter whose turn it is, or who has not heard of a rest.
func (ws *waiters) call(owner, rest string) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if w := ws.byOwner[owner]; w != nil && (rest == "0" || rest != w.rest) {
		w.rest = rest
		fire(w.wake)
	}
}

// hear wakes the waiter that a notification names.
func (ws *waiters) hear(owner string) {
	ws.call(owner, "0")
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.heard = time.Now()
}

// hears reports whether notifications come in. Then it is enough to look now and then.
func (ws *waiters) hears() bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return time.Since(ws.heard) < time.Second
}

func fire(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

package lottery

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/lab/faults/client"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// leases is a layer that remembers what the store has confirmed to one Guard.
type leases struct {
	trips answers // of acquisitions that the store has answered

	mu     sync.Mutex
	of     map[string]confirmed
	starts map[string]time.Time // It has, by owner, when the store first confirmed the record of a run that has begun.

	contacts map[string]*contact // by owner
}

// contact is what a Guard has sent about the lease of one owner.
type contact struct {
	first, ended time.Time // The first request began, and the last one ended.
	open         int       // So many have not ended.
	verb         string    // of the last one
	err          error
}

// releaseFailed reports whether the last request was a release that the store has not confirmed.
func (c contact) releaseFailed() bool {
	return c.verb == "Release" && c.err != nil && !errors.Is(c.err, guard.ErrLost)
}

type confirmed struct {
	sent  time.Time // the request
	ttl   time.Duration
	token fence.Token
}

func newLeases() *leases {
	return &leases{of: map[string]confirmed{}, starts: map[string]time.Time{}, contacts: map[string]*contact{}}
}

func (l *leases) layer(next guard.Store) guard.Store {
	saver, _ := guard.As[guard.Saver](next)
	return &leased{next, saver, l}
}

func (l *leases) note(sent time.Time, lease guard.Lease) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if known := l.of[lease.Owner]; !known.sent.After(sent) { // answers may overtake each other
		l.of[lease.Owner] = confirmed{sent, lease.TTL, max(known.token, lease.Token)}
	}
}

func (l *leases) get(owner string) confirmed {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.of[owner]
}

func (l *leases) noteStart(owner string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, known := l.starts[owner]; !known {
		l.starts[owner] = time.Now()
	}
}

// recorded returns when the store confirmed that the run of an owner has begun, and whether it did.
func (l *leases) recorded(owner string) (at time.Time, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at, ok = l.starts[owner]
	return at, ok
}

// contact runs a request about the lease of an owner, and records it.
func (l *leases) contact(owner, verb string, request func() error) (err error) {
	l.mu.Lock()
	c := cmp.Or(l.contacts[owner], &contact{first: time.Now()})
	l.contacts[owner] = c
	c.open++
	l.mu.Unlock()

	err = client.ErrHook // It stays if the request panics.
	defer func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		c.open--
		c.ended, c.verb, c.err = time.Now(), verb, err
	}()
	return request()
}

func (l *leases) lastContact(owner string) (c contact, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if known := l.contacts[owner]; known != nil {
		return *known, true
	}
	return contact{}, false
}

// extended returns usual, or three of the Guard's round trips if that is longer, but 10 s at most.
func (l *leases) extended(usual time.Duration) time.Duration {
	return max(usual, min(3*l.trips.slowest(), tripsLimit))
}

// leased labels each lease with its owner, since a store shows only the label.
type leased struct {
	guard.Store
	guard.Saver

	by *leases
}

func (l *leased) Acquire(ctx context.Context, r guard.Request) (lease guard.Lease, err error) {
	sent := time.Now()
	r.Label = r.Owner
	err = l.by.contact(r.Owner, "Acquire", func() (err error) {
		lease, err = l.Store.Acquire(ctx, r)
		return err
	})
	if err == nil || errors.Is(err, guard.ErrHeld) {
		l.by.trips.note(sent)
	}
	if err == nil {
		l.by.note(sent, lease)
	}
	return lease, err
}

func (l *leased) Renew(ctx context.Context, old guard.Lease) (lease guard.Lease, err error) {
	sent := time.Now()
	old.Label = old.Owner
	err = l.by.contact(old.Owner, "Renew", func() (err error) {
		lease, err = l.Store.Renew(ctx, old)
		return err
	})
	if err == nil {
		l.by.note(sent, lease)
	}
	return lease, err
}

func (l *leased) Release(ctx context.Context, lease guard.Lease) error {
	lease.Label = lease.Owner
	return l.by.contact(lease.Owner, "Release", func() error { return l.Store.Release(ctx, lease) })
}

func (l *leased) Save(ctx context.Context, lease guard.Lease, v guard.Saved) (guard.Version, error) {
	version, err := l.Saver.Save(ctx, lease, v)
	if record, _ := runs.Parse(v.Value); err == nil && record.Last().Begun() {
		l.by.noteStart(lease.Owner)
	}
	return version, err
}

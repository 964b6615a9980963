package lottery

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

// leases is a layer that remembers what the store has confirmed of each owner's lease.
type leases struct {
	trips answers // of acquisitions that the store has answered

	mu sync.Mutex
	of map[string]confirmed
}

type confirmed struct {
	sent  time.Time // the request
	ttl   time.Duration
	token fence.Token
}

func (l *leases) layer(next guard.Store) guard.Store { return &leased{next, l} }

func (l *leases) note(sent time.Time, lease guard.Lease) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.of == nil {
		l.of = map[string]confirmed{}
	}
	if known := l.of[lease.Owner]; !known.sent.After(sent) { // answers may overtake each other
		l.of[lease.Owner] = confirmed{sent, lease.TTL, max(known.token, lease.Token)}
	}
}

func (l *leases) get(owner string) confirmed {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.of[owner]
}

type leased struct {
	guard.Store

	by *leases
}

func (l *leased) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	sent := time.Now()
	lease, err := l.Store.Acquire(ctx, r)
	if err == nil || errors.Is(err, guard.ErrHeld) {
		l.by.trips.note(sent)
	}
	if err == nil {
		l.by.note(sent, lease)
	}
	return lease, err
}

func (l *leased) Renew(ctx context.Context, old guard.Lease) (guard.Lease, error) {
	sent := time.Now()
	lease, err := l.Store.Renew(ctx, old)
	if err == nil {
		l.by.note(sent, lease)
	}
	return lease, err
}

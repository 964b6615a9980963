package lottery

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

// layer takes the requests of a Guard over a wire. What this package needs of the
// contract between a Guard and its store is in this file.
func (w *wire) layer(next guard.Store) guard.Store {
	saver, _ := guard.As[guard.Saver](next)
	inspector, _ := guard.As[guard.Inspector](next)
	return &wired{next, saver, inspector, w}
}

type wired struct {
	guard.Store
	guard.Saver
	guard.Inspector

	wire *wire
}

func (l *wired) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	sent := time.Now()
	acquire := func(ctx context.Context) (guard.Lease, error) {
		if l.wire.isRetired(r.Owner) {
			return guard.Lease{}, &guard.LostError{Name: r.Name, Reason: guard.LostGone}
		}
		return l.Store.Acquire(ctx, r)
	}
	patience := answerLimit
	if l.wire.repeats {
		patience = copyAfter
	}
	for copies := 0; ; copies++ {
		got, err := sendWithin(ctx, l.wire, patience, acquire)
		if answered := err == nil || errors.Is(err, guard.ErrHeld); !answered {
			l.wire.expect(r.Owner)
		}
		switch {
		case errors.Is(err, errStalled) && l.wire.repeats:
			continue
		case err != nil && copies > 0:
			return guard.Lease{}, repeatedError{err}
		}
		return from(sent, got), err
	}
}

func (l *wired) Renew(ctx context.Context, old guard.Lease) (guard.Lease, error) {
	sent := time.Now()
	got, err := send(ctx, l.wire, func(ctx context.Context) (guard.Lease, error) { return l.Store.Renew(ctx, old) })
	return from(sent, got), err
}

func (l *wired) Release(ctx context.Context, lease guard.Lease) error {
	_, err := send(ctx, l.wire, func(ctx context.Context) (struct{}, error) {
		l.wire.retire(lease.Owner)
		return struct{}{}, l.Store.Release(ctx, lease)
	})
	return err
}

// repeatedError is the error of a request of which an earlier copy may still be granted, see [guard.Store].
type repeatedError struct{ error }

func (e repeatedError) Unwrap() error    { return e.error }
func (repeatedError) MaybeGranted() bool { return true }

// MayGrantLate reports whether an acquisition for owner has gone unanswered.
func (l *wired) MayGrantLate(owner string) bool {
	l.wire.mu.Lock()
	defer l.wire.mu.Unlock()
	return l.wire.late[owner]
}

func (w *wire) expect(owner string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.late[owner] = true
}

// retire refuses the acquisitions of an owner that arrive after its release. A store across a network does that
// itself, but memstore expects none.
func (w *wire) retire(owner string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.retired[owner] = true
}

func (w *wire) isRetired(owner string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.retired[owner]
}

func (l *wired) Save(ctx context.Context, lease guard.Lease, v guard.Saved) (guard.Version, error) {
	return send(ctx, l.wire, func(ctx context.Context) (guard.Version, error) { return l.Saver.Save(ctx, lease, v) })
}

func (l *wired) Load(ctx context.Context, lease guard.Lease) (guard.Saved, error) {
	return send(ctx, l.wire, func(ctx context.Context) (guard.Saved, error) { return l.Saver.Load(ctx, lease) })
}

func (l *wired) Break(ctx context.Context, name string, token fence.Token) error {
	_, err := send(ctx, l.wire, func(ctx context.Context) (struct{}, error) { return struct{}{}, l.Inspector.Break(ctx, name, token) })
	return err
}

// from counts a lease from when its request was sent. The store counts from its arrival.
func from(sent time.Time, l guard.Lease) guard.Lease {
	if l.Owner != "" {
		l.Since, l.Until = sent, sent.Add(l.Until.Sub(l.Since)) // it may last for less than its TTL
	}
	return l
}

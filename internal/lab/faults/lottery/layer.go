package lottery

import (
	"context"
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
	got, err := send(ctx, l.wire, func(ctx context.Context) (guard.Lease, error) { return l.Store.Acquire(ctx, r) })
	return from(sent, got), err
}

func (l *wired) Renew(ctx context.Context, old guard.Lease) (guard.Lease, error) {
	sent := time.Now()
	got, err := send(ctx, l.wire, func(ctx context.Context) (guard.Lease, error) { return l.Store.Renew(ctx, old) })
	return from(sent, got), err
}

func (l *wired) Release(ctx context.Context, lease guard.Lease) error {
	_, err := send(ctx, l.wire, func(ctx context.Context) (struct{}, error) { return struct{}{}, l.Store.Release(ctx, lease) })
	return err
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

package redlock_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/mirror"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

var errNetwork = errors.New("connection reset by test")

type permanentError struct{}

func (permanentError) Error() string   { return "wrong password" }
func (permanentError) Unwrap() error   { return guard.ErrUnavailable }
func (permanentError) Permanent() bool { return true }

// These are the modes of a node.
const (
	passes = iota
	refuses
	frozen
)

// disk is the data of a node, which can be replaced while requests are on their way.
type disk struct{ atomic.Pointer[memstore.Store] }

func (d *disk) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	return d.Load().Acquire(ctx, r)
}

func (d *disk) Renew(ctx context.Context, l guard.Lease) (guard.Lease, error) {
	return d.Load().Renew(ctx, l)
}

func (d *disk) Release(ctx context.Context, l guard.Lease) error { return d.Load().Release(ctx, l) }

// faults is a node that counts requests, and can be slow, unreachable or restarted empty.
type faults struct {
	Store   *disk
	acquire func(context.Context, guard.Request) (guard.Lease, error)
	renew   func(context.Context, guard.Lease) (guard.Lease, error)
	before  func(request string) // runs when a request arrives

	mode, acquires, renews, releases atomic.Int32
}

func newFaults() *faults {
	f := &faults{Store: &disk{}, before: func(string) {}}
	f.acquire, f.renew = f.Store.Acquire, f.Store.Renew
	f.wipe()
	return f
}

func (f *faults) wipe()                 { f.Store.Store(memstore.New()) }
func (f *faults) data() *memstore.Store { return f.Store.Load() }

func (f *faults) serve(ctx context.Context, request string, answer func() error) error {
	f.before(request)
	if mode := f.mode.Load(); mode == frozen {
		return hang(ctx)
	} else if mode == refuses {
		return errors.Join(guard.ErrUnavailable, errNetwork)
	}
	return answer()
}

func (f *faults) Acquire(ctx context.Context, r guard.Request) (l guard.Lease, err error) {
	f.acquires.Add(1)
	err = f.serve(ctx, "Acquire", func() error { l, err = f.acquire(ctx, r); return err })
	return l, err
}

func (f *faults) Renew(ctx context.Context, old guard.Lease) (l guard.Lease, err error) {
	f.renews.Add(1)
	err = f.serve(ctx, "Renew", func() error { l, err = f.renew(ctx, old); return err })
	return l, err
}

func (f *faults) Release(ctx context.Context, l guard.Lease) error {
	f.releases.Add(1)
	return f.serve(ctx, "Release", func() error { return f.Store.Release(ctx, l) })
}

func (f *faults) Save(ctx context.Context, l guard.Lease, v guard.Saved) (stored guard.Version, err error) {
	err = f.serve(ctx, "Save", func() error { stored, err = f.data().Save(ctx, l, v); return err })
	return stored, err
}

func (f *faults) Load(ctx context.Context, l guard.Lease) (v guard.Saved, err error) {
	err = f.serve(ctx, "Load", func() error { v, err = f.data().Load(ctx, l); return err })
	return v, err
}

func (f *faults) ListSaved(ctx context.Context, each func(string, guard.Saved) bool) error {
	return f.serve(ctx, "ListSaved", func() error { return f.data().ListSaved(ctx, each) })
}

func (f *faults) Inspect(ctx context.Context, name string) (holders, queue []guard.State, err error) {
	err = f.serve(ctx, "Inspect", func() error { holders, queue, err = f.data().Inspect(ctx, name); return err })
	return holders, queue, err
}

func (f *faults) List(ctx context.Context, each func(guard.State) bool) error {
	return f.serve(ctx, "List", func() error { return f.data().List(ctx, each) })
}

func (f *faults) Break(ctx context.Context, name string, token fence.Token) error {
	return f.serve(ctx, "Break", func() error { return f.data().Break(ctx, name, token) })
}

func (f *faults) Mirror(ctx context.Context, g mirror.Grant) error {
	return f.serve(ctx, "Mirror", func() error { return f.data().Mirror(ctx, g) })
}

func newGuard(t *testing.T, store guard.Store, opts ...guard.Option) *guard.Guard {
	t.Helper()
	g, err := guard.New(store, opts...)
	require.NoError(t, err)
	return g
}

// take acquires a name as who, which is both owner and label.
func take(t *testing.T, store guard.Store, name, who string, ttl time.Duration) guard.Lease {
	t.Helper()
	l, err := store.Acquire(t.Context(), guard.Request{Name: name, Owner: who, Label: who, TTL: ttl})
	require.NoError(t, err)
	return l
}

func rival(t *testing.T, store guard.Store, name string, ttl time.Duration) guard.Lease {
	t.Helper()
	return take(t, store, name, "rival", ttl)
}

// free reports whether the store would grant the name to a new owner.
func free(t *testing.T, store guard.Store, name string) bool {
	t.Helper()
	l, err := store.Acquire(t.Context(), guard.Request{Name: name, Owner: "probe", TTL: time.Second})
	if errors.Is(err, guard.ErrHeld) {
		return false
	}
	require.NoError(t, errors.Join(err, store.Release(t.Context(), l)))
	return true
}

func nothing(context.Context) error { return nil }

// askEveryNode lasts until all nodes have been asked for the lease. An acquire that is unsent at the release is withdrawn.
func askEveryNode(context.Context) error {
	synctest.Wait()
	return nil
}

func hang(ctx context.Context) error {
	<-ctx.Done()
	return context.Cause(ctx)
}

package endings_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// link is the first replica's connection to the store.
type link struct {
	*memstore.Store
	down atomic.Bool
	trip time.Duration // of a request for a lock
}

func across[T any](k *link, request func() (T, error)) (none T, _ error) {
	if k.down.Load() {
		return none, guard.ErrUnavailable
	}
	return request()
}

func (k *link) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	if k.trip > 0 {
		select {
		case <-time.After(k.trip):
		case <-ctx.Done():
			return guard.Lease{}, ctx.Err()
		}
	}
	return across(k, func() (guard.Lease, error) { return k.Store.Acquire(ctx, r) })
}

func (k *link) Renew(ctx context.Context, l guard.Lease) (guard.Lease, error) {
	return across(k, func() (guard.Lease, error) { return k.Store.Renew(ctx, l) })
}

func (k *link) Release(ctx context.Context, l guard.Lease) error {
	_, err := across(k, func() (any, error) { return nil, k.Store.Release(ctx, l) })
	return err
}

func (k *link) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	return across(k, func() (guard.Saved, error) { return k.Store.Load(ctx, l) })
}

func (k *link) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	return across(k, func() (guard.Version, error) { return k.Store.Save(ctx, l, v) })
}

// world is one cell of the table. The ending hits the replica first, and second stays healthy.
type world struct {
	*testing.T
	outer, inner            way
	link                    *link
	first, second, operator *guard.Guard
	cancel                  context.CancelFunc
	body                    string // A handler that has finished writes it, unless it is empty.

	panics       atomic.Bool // The step that is running panics at its end.
	cutShort     atomic.Bool // Some work has returned unfinished.
	stepCutShort atomic.Bool // That of an inner call has.
	finished     sync.Map    // It has the label of each class whose work has run to its end.
}

func newWorld(t *testing.T, outer, inner way) *world {
	w := &world{T: t, outer: outer, inner: inner, link: &link{Store: memstore.New()}}
	open := func(store guard.Store) *guard.Guard {
		g, err := guard.New(store)
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, g.Close(context.Background())) })
		return g
	}
	w.first, w.second, w.operator = open(w.link), open(w.link.Store), open(w.link.Store)
	return w
}

var errOwn = errors.New("an error of the work's own")

// call makes the outer call. Its work has two steps of five minutes, each under an inner call.
func (w *world) call(ctx context.Context, g *guard.Guard) (err error) {
	defer func() {
		if p := recover(); p != nil {
			assert.Equal(w, "a bug", p)
			err = errOwn
		}
	}()
	return w.judged(ctx, w.outer, g.Class("outer"), func(ctx context.Context) error {
		for _, class := range []string{"inner", "later"} {
			// With a shorter TTL the inner lease is lost in an outage that the outer one survives.
			switch err := w.judged(ctx, w.inner, g.Class(class, guard.TTL(9*time.Second)), w.step); {
			case err == nil:
			case g == w.second, w.panics.Load():
				return errOwn
			default:
				return fmt.Errorf("step %s: %s", class, err.Error()) // The text alone matches no error of the library.
			}
		}
		return nil
	})
}

// judged fails the test if the way reports a success for work that has never finished.
func (w *world) judged(ctx context.Context, by way, g *guard.Guard, fn work) error {
	err := by.run(ctx, w, g, func(ctx context.Context) (err error) {
		err = errOwn // This stands if fn panics.
		defer func() {
			if err == nil {
				w.finished.Store(g.Label(), true)
			} else {
				w.cutShort.Store(true)
			}
		}()
		return fn(ctx)
	})
	_, finished := w.finished.Load(g.Label())
	assert.True(w, err != nil || finished, "%s reports unfinished work of %q as a success", by, g.Label())
	return err
}

func (w *world) step(ctx context.Context) error {
	select {
	case <-ctx.Done():
		w.stepCutShort.Store(true)
		return ctx.Err()
	case <-time.After(5 * time.Minute):
	}
	if w.panics.Load() {
		w.stepCutShort.Store(true)
		panic("a bug")
	}
	return nil
}

func (w *world) job(class string) job.Info {
	info, err := job.Status(w.Context(), w.operator.Name(class, "x"))
	assert.NoError(w, err)
	return info
}

// breakLock takes one lock of a class away from its holder.
func (w *world) breakLock(class string) {
	var held guard.State
	require.NoError(w, w.link.List(w.Context(), func(s guard.State) bool {
		if strings.HasPrefix(s.Name, class+"/") && (held.Name == "" || s.Name < held.Name) {
			held = s
		}
		return true
	}))
	require.NoError(w, w.link.Break(w.Context(), held.Name, held.Token))
}

func (w *world) outage(d time.Duration) {
	w.link.down.Store(true)
	time.Sleep(d)
	w.link.down.Store(false)
}

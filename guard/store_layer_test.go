package guard_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

func TestStackPutsTheFirstLayerOutermostAndSkipsNil(t *testing.T) {
	var order []string
	layer := func(name string) guard.Layer {
		return func(next guard.Store) guard.Store {
			f := &faults{Store: next}
			f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
				order = append(order, name)
				return next.Acquire(ctx, r)
			}
			return f
		}
	}
	g := newGuard(t, guard.Stack(newFaults(), layer("outer"), nil, layer("inner")))
	require.NoError(t, guard.Do(t.Context(), g.Name("a"), nothing))
	assert.Equal(t, []string{"outer", "inner"}, order)
}

func TestOptionalInterfacesAreFoundThroughLayers(t *testing.T) {
	layer := func(next guard.Store) guard.Store { return &faults{Store: next} }
	store := guard.Stack(memstore.New(), layer, layer)
	assert.Implements(t, (*guard.Inspector)(nil), store)
	_, found := guard.As[*faults](store)
	assert.True(t, found)
	n := newGuard(t, store).Name("x")
	require.NoError(t, saveUnderLock(t, n, 1))
	assert.Equal(t, 1, savedInt(t, n))
	assert.ErrorIs(t, saveUnderLock(t, newGuard(t, noRecords{store}).Name("x"), 2), guard.ErrUnsupported)
}

func TestALayerThatChangesNamesStillRunsJobs(t *testing.T) {
	store := guard.Stack(memstore.New(), func(next guard.Store) guard.Store {
		return &faults{Store: next, acquire: func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			r.Name = "tenant/" + r.Name
			return next.Acquire(ctx, r)
		}}
	})
	n := newGuard(t, store).Name("x")
	assert.ErrorIs(t, saveUnderLock(t, n, 1), guard.ErrUnsupported)
	assert.True(t, ranNow(t, n, time.Hour))
	assert.False(t, ranNow(t, n, time.Hour))
}

// What a store puts into a Lease comes back to it unchanged, whoever holds it.
func TestALeaseIsPassedBackAsItCame(t *testing.T) {
	for what, change := range map[string]func(*guard.Lease){
		"nothing": func(*guard.Lease) {},
		"request": func(l *guard.Lease) { l.Floor, l.Grace = 1, true },
		"name":    func(l *guard.Lease) { l.Name, l.Label, l.Trace = "other", "label", "trace" },
		"TTL":     func(l *guard.Lease) { l.TTL *= 2 },
		"times":   func(l *guard.Lease) { l.Since, l.Until = l.Since.Add(time.Millisecond), l.Until.UTC() },
		"token":   func(l *guard.Lease) { l.Mark = l.Token - 12345 },
		"flags":   func(l *guard.Lease) { l.Waiters = true },
	} {
		t.Run(what, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				var granted, renewed guard.Lease
				store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
					l, err := store.Store.Acquire(ctx, r)
					change(&l)
					granted = l
					return l, err
				}
				store.renew = func(_ context.Context, l guard.Lease) (guard.Lease, error) {
					assert.Equal(t, granted, l)
					l.Since, l.Until = time.Now(), time.Now().Add(29*time.Second)
					l.Token += 5 // the store knows a higher one
					renewed = l
					return l, nil
				}
				store.release = func(_ context.Context, l guard.Lease) error {
					if renewed.Owner == "" {
						renewed = granted
					}
					assert.Equal(t, renewed, l)
					renewed = guard.Lease{}
					return nil
				}
				g := newGuard(t, store, guard.TTL(30*time.Second))
				h, err := guard.Acquire(t.Context(), g.Name("a"))
				require.NoError(t, err)
				token := h.Token()
				time.Sleep(5 * time.Second)
				require.NoError(t, h.Extend(t.Context()))
				assert.Equal(t, token, h.Token(), "a holder has one token")
				require.NoError(t, h.Release())
				h, err = guard.Acquire(t.Context(), g.Name("b"))
				require.NoError(t, err)
				other := g.Class("b", guard.TTL(30*time.Second))
				done := make(chan error)
				go func() { done <- guard.Do(t.Context(), g.Name("b"), nothing) }()
				synctest.Wait()
				require.NoError(t, h.Release())
				require.NoError(t, <-done)

				h, err = guard.Acquire(t.Context(), g.Name("b", "c"))
				require.NoError(t, err)
				go func() { done <- guard.Do(t.Context(), other.Name("c"), nothing) }()
				synctest.Wait()
				require.NoError(t, h.Release())
				require.NoError(t, <-done)
				assert.Equal(t, int32(3), store.acquires.Load())
			})
		})
	}
}

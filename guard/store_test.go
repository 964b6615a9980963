package guard_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
)

func quorumOfThree(t *testing.T, node func() guard.Store) guard.Store {
	store, err := redlock.New([]guard.Store{node(), node(), node()})
	require.NoError(t, err)
	return store
}

func plainNode() guard.Store { return memstore.New() }

// fairStore sets Lease.Fair.
type fairStore struct{ *memstore.Store }

func (f fairStore) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	r.Keep = false
	l, err := f.Store.Acquire(ctx, r)
	l.Fair = err == nil
	return l, err
}

func TestAFairStoreGrantsEachCallItsOwnLease(t *testing.T) {
	fair := func() guard.Store { return fairStore{memstore.New()} }
	for name, store := range map[string]func() guard.Store{
		"not fair":       plainNode,
		"fair":           fair,
		"behind a layer": func() guard.Store { return &faults{Store: fair()} },
		"in a redlock":   func() guard.Store { return quorumOfThree(t, fair) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				g := newGuard(t, store(), guard.Keep(time.Second))
				owners := map[string]bool{}
				call := func() {
					assert.NoError(t, guard.Do(t.Context(), g.Name("a"), func(ctx context.Context) error {
						grant, _ := fence.Require(ctx)
						owners[grant.Owner] = true
						time.Sleep(time.Millisecond)
						return nil
					}))
				}
				var calls sync.WaitGroup
				for range 8 {
					calls.Go(call)
				}
				calls.Wait()
				assert.Equal(t, name != "not fair", len(owners) == 8, "8 calls had %d leases", len(owners))
				require.NoError(t, g.Close(t.Context()))
				time.Sleep(time.Minute) // The redlock cleans up in the background.
			})
		})
	}
}

func TestObserversSeeTheSizeOfARedlock(t *testing.T) {
	bubble(t, func(t *testing.T) {
		for nodes, store := range map[int]guard.Store{0: memstore.New(), 3: quorumOfThree(t, plainNode)} {
			var out bytes.Buffer
			seen, log := &recorder{}, slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug}))
			require.NoError(t, guard.Do(t.Context(), newGuard(t, store, guard.Observe(seen, guard.Log(log))).Name("a"), nothing))
			assert.Equal(t, nodes, seen.last(t).Nodes)
			assert.Equal(t, nodes > 0, bytes.Contains(out.Bytes(), fmt.Appendf(nil, "nodes=%d", nodes)), out.String())
		}
		time.Sleep(time.Minute) // The redlock cleans up in the background.
	})
}

//go:build unix

package timing_test

import (
	"context"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

const keeperEnv = "HOLDFAST_TEST_KEEPER" // address

// TestKeeperProcess uses the name "x" again and again until it is killed, and is nothing otherwise.
func TestKeeperProcess(t *testing.T) {
	addr := os.Getenv(keeperEnv)
	if addr == "" {
		return
	}
	store, err := redisstore.New(redis.NewClient(&redis.Options{Addr: addr}))
	require.NoError(t, err)
	g, err := guard.New(store, guard.Keep(time.Second), guard.TTL(time.Minute))
	require.NoError(t, err)
	for i := 0; ; i++ {
		require.NoError(t, guard.Do(context.Background(), g.Name("x"), nothing))
		if i == 1000 {
			fmt.Println("\nkept")
		}
	}
}

func TestAKilledProcessBlocksAKeptNameFor5s(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	keeper := proc.Rerun(t, "TestKeeperProcess", keeperEnv+"="+s.Addr())
	require.NoError(t, keeper.Await("kept"))
	killed := time.Now()
	keeper.Kill()
	require.NoError(t, guard.Do(t.Context(), newGuard(t, s.Client(t)).Name("x"), nothing))
	assert.Less(t, took(killed), 5100*time.Millisecond+slack)
}

// deaf is a store whose messages that others want a name are all lost.
type deaf struct{ guard.Store }

func (d deaf) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	l, err := d.Store.Acquire(ctx, r)
	if l.Wanted != nil {
		l.Wanted = make(chan struct{})
	}
	return l, err
}

func TestAKeptNameIsFreeWithin2sWithoutMessages(t *testing.T) {
	for name, busy := range map[string]bool{"idle": false, "in use": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := redistest.Start(t)
			store, err := redisstore.New(s.Client(t))
			require.NoError(t, err)
			a, err := guard.New(deaf{store}, guard.Keep(time.Second))
			require.NoError(t, err)
			b := newGuard(t, s.Client(t))
			for range 10 {
				require.NoError(t, guard.Do(t.Context(), a.Name("x"), nothing))
			}
			stop, work := make(chan struct{}), sync.WaitGroup{}
			work.Go(func() {
				for busy {
					select {
					case <-stop:
						return
					default:
						assert.NoError(t, guard.Do(t.Context(), a.Name("x"), nothing))
					}
				}
			})
			start := time.Now()
			require.NoError(t, guard.Do(t.Context(), b.Name("x"), nothing))
			assert.Less(t, took(start), 2*time.Second+slack)
			close(stop)
			work.Wait()
			require.NoError(t, a.Close(t.Context()))
		})
	}
}

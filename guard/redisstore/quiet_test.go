package redisstore_test

import (
	"context"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// running returns the stacks of our goroutines and the client's, except those in before.
func running(before map[string]bool) (stacks []string) {
	buf := make([]byte, 1<<20)
	for stack := range strings.SplitSeq(string(buf[:runtime.Stack(buf, true)]), "\n\n") {
		if before[number(stack)] {
			continue
		}
		ours := strings.Contains(stack, "holdfast/guard.") || strings.Contains(stack, "holdfast/guard/redisstore.") || strings.Contains(stack, "go-redis")
		if ours && !strings.Contains(stack, "testing.tRunner") {
			stacks = append(stacks, stack)
		}
	}
	return stacks
}

// number is what a stack begins with: "goroutine 42".
func number(stack string) string {
	n, _, _ := strings.Cut(stack, " [")
	return n
}

// Once Guard and client are closed nothing runs on, within the half second that
// go.uber.org/goleak gives a test. A worker and the subscription once did.
func TestNothingRunsOnAfterClose(t *testing.T) {
	s := redistest.Start(t)
	for name, use := range map[string]func(a, b *guard.Guard){
		"a lone call": func(a, _ *guard.Guard) { assert.NoError(t, guard.Do(t.Context(), a.Name("x"), nothing)) },
		"contention": func(a, b *guard.Guard) {
			held, err := guard.Acquire(t.Context(), a.Name("x"))
			require.NoError(t, err)
			time.AfterFunc(50*time.Millisecond, func() { _ = held.Release() })
			assert.NoError(t, guard.Do(t.Context(), b.Name("x"), nothing))
		},
		"a wait that was given up": func(a, b *guard.Guard) {
			assert.NoError(t, guard.Do(t.Context(), a.Name("x"), func(context.Context) error {
				assert.ErrorIs(t, guard.Do(t.Context(), b.Name("x").Wait(500*time.Millisecond), nothing), guard.ErrHeld)
				return nil
			}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			others := map[string]bool{} // of tests before this one
			for _, stack := range running(nil) {
				others[number(stack)] = true
			}
			rdb := redis.NewClient(s.Options())
			var guards []*guard.Guard
			for range 2 {
				store, err := redisstore.New(rdb)
				require.NoError(t, err)
				g, err := guard.New(store)
				require.NoError(t, err)
				guards = append(guards, g)
			}
			use(guards[0], guards[1])
			for _, g := range guards {
				require.NoError(t, g.Close(t.Context()))
			}
			require.NoError(t, rdb.Close())
			closed := time.Now()
			for len(running(others)) > 0 {
				require.Less(t, time.Since(closed), tier.Bound(400*time.Millisecond), "%v", running(others))
				time.Sleep(time.Millisecond)
			}
		})
	}
}

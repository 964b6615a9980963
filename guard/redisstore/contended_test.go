package redisstore_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// Once nobody contends for a name any more, a lone caller pays two round trips again,
// as for any other name, and so does one who comes after a waiter has given up.
func TestAContendedNameCostsTwoRoundTripsAgain(t *testing.T) {
	t.Parallel()
	for how, inVain := range map[string]bool{"was handed over": false, "was waited for in vain": true} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			s := redistest.Start(t)
			load(t, s.Client(t))
			p := redistest.NewProxy(t, s.Addr())
			a, b, stranger := newGuard(t, s.Client(t)), newGuard(t, s.Client(t)), newGuard(t, p.Client(t, redistest.Unhurried))
			held, err := guard.Acquire(t.Context(), a.Name("x"))
			require.NoError(t, err)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			waiter := make(chan struct{})
			go func() {
				defer close(waiter)
				_ = guard.Do(ctx, b.Name("x"), nothing)
			}()
			isQueued(t, s.Client(t), "x", 1)
			if inVain {
				cancel()
				<-waiter
			}
			require.NoError(t, held.Release())
			<-waiter
			began := time.Now()
			for _, age := range []time.Duration{0, time.Second} {
				time.Sleep(time.Until(began.Add(age)))
				p.ResetCommands()
				const n = 100
				for range n {
					require.NoError(t, guard.Do(t.Context(), stranger.Name("x"), nothing))
				}
				sent := p.Commands()
				calls := sent["evalsha"] + sent["delex"] + sent["delifeq"]
				t.Logf("%d calls for %d locks after %v", calls, n, age)
				assert.LessOrEqual(t, calls, int64(2.05*n), "after %v", age)
			}
		})
	}
}

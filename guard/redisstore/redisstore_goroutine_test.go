package redisstore_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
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

// However a call ends, no goroutine outlives it for long. The outcomes come about
// side by side, and no other test beside them: its goroutines would count.
func TestNoGoroutineIsLeftByAnyOutcome(t *testing.T) {
	redistest.Goroutines(t)
	boom := errors.New("boom")
	ended := func(within time.Duration) (context.Context, context.CancelFunc) {
		return context.WithTimeout(context.Background(), within)
	}
	pass := func(p *redistest.Proxy) func() { return p.Pass }
	for _, tc := range []struct {
		name   string
		rounds int
		spoil  func(t *testing.T, p *redistest.Proxy) (undo func())
		do     func(t *testing.T, g *guard.Guard, i int)
	}{
		{"success", 300, nil, func(t *testing.T, g *guard.Guard, i int) {
			assert.NoError(t, guard.Do(t.Context(), g.With(guard.TTL(time.Minute)).Name(fmt.Sprint(i)), nothing))
		}},
		{"error", 300, nil, func(t *testing.T, g *guard.Guard, i int) {
			assert.ErrorIs(t, guard.Do(t.Context(), g.Name(fmt.Sprint(i)), func(context.Context) error { return boom }), boom)
		}},
		{"panic", 100, nil, func(t *testing.T, g *guard.Guard, i int) {
			assert.PanicsWithValue(t, boom, func() {
				_ = guard.Do(t.Context(), g.Name(fmt.Sprint(i)), func(context.Context) error { panic(boom) })
			})
		}},
		{"Goexit", 100, nil, func(t *testing.T, g *guard.Guard, i int) {
			var wg sync.WaitGroup
			wg.Go(func() {
				_ = guard.Do(t.Context(), g.Name(fmt.Sprint(i)), func(context.Context) error { runtime.Goexit(); return nil })
			})
			wg.Wait()
		}},
		{"busy", 300, nil, func(t *testing.T, g *guard.Guard, _ int) {
			ran, err := guard.Try(t.Context(), g.Name("held"), nothing)
			assert.False(t, ran)
			assert.NoError(t, err)
		}},
		{"cancelled while waiting", 300, nil, func(t *testing.T, g *guard.Guard, i int) {
			ctx, cancel := ended(time.Duration(i%20) * time.Millisecond)
			defer cancel()
			assert.ErrorIs(t, guard.Do(ctx, g.Name("held"), nothing), context.DeadlineExceeded)
		}},
		{"cancelled while asking", 60, func(_ *testing.T, p *redistest.Proxy) func() {
			p.Delay(0, 20*time.Millisecond)
			return pass(p)
		}, func(t *testing.T, g *guard.Guard, i int) {
			ctx, cancel := ended(5 * time.Millisecond)
			defer cancel()
			assert.ErrorIs(t, guard.Do(ctx, g.Name(fmt.Sprint("a", i)), nothing), context.DeadlineExceeded)
		}},
		{"lost", 60, nil, func(t *testing.T, g *guard.Guard, i int) {
			name := g.Name("lost", fmt.Sprint(i))
			err := guard.Do(t.Context(), name, func(ctx context.Context) error {
				<-ctx.Done()
				return nil
			})
			assert.ErrorIs(t, err, guard.ErrLost)
		}},
		{"release failed", 20, func(t *testing.T, p *redistest.Proxy) func() {
			a, b := p.Cut(every(call(t, "release"))), p.Cut(every(call(t, "release_and_notify")))
			return func() { a.End(); b.End() }
		}, func(t *testing.T, g *guard.Guard, i int) {
			assert.NoError(t, guard.Do(t.Context(), g.Name(fmt.Sprint("r", i)), nothing))
		}},
		{"down", 30, func(_ *testing.T, p *redistest.Proxy) func() {
			p.Stall()
			return func() { p.Pass(); p.Reset() }
		}, func(t *testing.T, g *guard.Guard, i int) {
			ctx, cancel := ended(20 * time.Millisecond)
			defer cancel()
			assert.ErrorIs(t, guard.Do(ctx, g.Name(fmt.Sprint("d", i)), nothing), context.DeadlineExceeded)
		}},
		{"closed with waiters", 50, nil, func(t *testing.T, g *guard.Guard, _ int) {
			assert.ErrorIs(t, guard.Do(t.Context(), g.Name("held"), nothing), guard.ErrClosed)
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := redistest.Start(t)
			direct := s.Client(t)
			load(t, direct)
			p := redistest.NewProxy(t, s.Addr())
			// Not newGuard: here it is closed in the middle of the test.
			g, err := guard.New(newStore(t, p.Client(t)), guard.TTL(300*time.Millisecond), guard.ReleaseWithin(50*time.Millisecond))
			require.NoError(t, err)
			rival, err := guard.Acquire(t.Context(), newGuard(t, direct).Name("held"))
			require.NoError(t, err)
			undo := func() {}
			if tc.spoil != nil {
				undo = tc.spoil(t, p)
			}
			var work sync.WaitGroup
			for w := range 10 {
				work.Go(func() {
					for i := w; i < tc.rounds; i += 10 {
						tc.do(t, g, i)
					}
				})
			}
			switch tc.name {
			case "closed with waiters":
				isQueued(t, direct, "held", 1)
				require.NoError(t, g.Close(t.Context()))
			case "lost":
				stop := make(chan struct{})
				gone := make(chan struct{})
				go func() { work.Wait(); close(stop) }()
				go func() {
					defer close(gone)
					for {
						select {
						case <-stop:
							return
						case <-time.After(5 * time.Millisecond):
						}
						for key := range s.Keys("lock:{lost/") {
							if key[len(key)-1] == '}' {
								direct.Del(context.Background(), key)
							}
						}
					}
				}()
				<-gone
			}
			work.Wait()
			undo()
			require.NoError(t, rival.Release())
			ctx, cancel := ended(10 * time.Second)
			defer cancel()
			require.NoError(t, g.Close(ctx))
			require.ErrorIs(t, guard.Do(t.Context(), g.Name("x"), nothing), guard.ErrClosed)
			nothingLeft(t, s, "")
		})
	}
}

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

package lockpage_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

func TestALeaderWithStandbysIsNotStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		page := lockpage.New(lockpage.Store(store))
		leader, err := guard.New(store)
		require.NoError(t, err)
		standby, err := guard.New(store, guard.Observe(page))
		require.NoError(t, err)
		learn(t, standby.Name("another"), time.Millisecond) // without a class they have nothing in common
		ctx, stop := context.WithCancel(t.Context())
		for _, g := range []*guard.Guard{leader, standby} {
			go guard.Lead(ctx, g.Name("leader"), func(ctx context.Context) error { <-ctx.Done(); return nil })
			time.Sleep(time.Second)
		}
		time.Sleep(5 * time.Hour)
		assert.Contains(t, read(t, page, ""), "Nobody waits\n")
		stop()
		require.NoError(t, standby.Close(t.Context()))
		require.NoError(t, leader.Close(t.Context()))
	})
}

// Each call gives up before it has waited for long, but the next comes soon.
func TestALockIsStuckThoughCallsGiveUp(t *testing.T) {
	for pause, want := range map[time.Duration]string{time.Second: "a looks stuck\n", 6 * time.Second: "Nothing looks stuck in this process\n"} {
		t.Run(fmt.Sprint(pause), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				page := lockpage.New()
				locks := newGuard(t, page, guard.Wait(4*time.Second))
				learn(t, locks.Name("a"), time.Second)
				time.Sleep(time.Minute)
				go guard.Do(t.Context(), locks.Name("a"), func(context.Context) error { time.Sleep(time.Hour); return nil })
				for range 10 {
					time.Sleep(pause)
					require.ErrorIs(t, guard.Do(t.Context(), locks.Name("a"), func(context.Context) error { return nil }), guard.ErrHeld)
				}
				time.Sleep(pause)
				go guard.Do(t.Context(), locks.Name("a"), func(context.Context) error { return nil })
				time.Sleep(time.Second)
				assert.Contains(t, read(t, page, ""), want)
				time.Sleep(2 * time.Hour)
				require.NoError(t, locks.Close(t.Context()))
			})
		})
	}
}

func TestAStuckLockIsFoundAmongManyWithLongerWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		page := lockpage.New()
		locks := newGuard(t, page)
		learn(t, locks.Name("a"), time.Second/10)
		for i := range 250 {
			for range 2 {
				go guard.Do(t.Context(), locks.Name(fmt.Sprint(i)), func(context.Context) error { time.Sleep(30 * time.Second); return nil })
			}
		}
		time.Sleep(time.Minute)
		for range 2 {
			go guard.Do(t.Context(), locks.Name("a"), func(context.Context) error { time.Sleep(time.Minute); return nil })
		}
		time.Sleep(11 * time.Second)
		got := read(t, page, "")
		assert.Contains(t, got, "a looks stuck\n")
		assert.Contains(t, got, "All locks | at least 1 held | 1 | 30 s | ", "the longest wait of all")
		time.Sleep(time.Hour)
		require.NoError(t, locks.Close(t.Context()))
	})
}

// A leader that lost its lock a few times may then lead for hours.
func TestHoldsThatWereCutShortAreNotUsual(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		page := lockpage.New()
		locks := newGuard(t, page)
		for range 5 {
			err := guard.Do(t.Context(), locks.With(guard.MaxHold(time.Second)).Name("a"), func(ctx context.Context) error { <-ctx.Done(); return nil })
			require.ErrorIs(t, err, guard.ErrLost)
		}
		for range 2 {
			go guard.Do(t.Context(), locks.Name("a"), func(context.Context) error { time.Sleep(time.Hour); return nil })
		}
		time.Sleep(time.Minute)
		assert.Contains(t, read(t, page, ""), "a has waiters\n")
		time.Sleep(2 * time.Hour)
		require.NoError(t, locks.Close(t.Context()))
	})
}

func TestAHolderIsNotShownAsWaitingForItsDetachedTask(t *testing.T) {
	for shown, derive := range map[bool]func(context.Context) context.Context{true: context.WithoutCancel, false: guard.Detach} {
		synctest.Test(t, func(t *testing.T) {
			page := lockpage.New()
			locks := newGuard(t, page)
			learn(t, locks.Name("a"), time.Second)
			hang := func(context.Context) error { time.Sleep(time.Hour); return nil }
			go guard.Do(t.Context(), locks.Name("a"), hang)
			synctest.Wait()
			require.NoError(t, guard.Do(t.Context(), locks.Name("order"), func(ctx context.Context) error {
				go guard.Do(derive(ctx), locks.Name("a"), hang)
				time.Sleep(time.Minute)
				assert.Equal(t, shown, strings.Contains(read(t, page, ""), "order is first in the queue"))
				return nil
			}))
			require.NoError(t, locks.Close(t.Context()))
		})
	}
}

func TestAStuckLockShowsItsHistory(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		time.Sleep(time.Second)
		learn(t, f.here.Name("a"), time.Second)
		f.hold(f.replica("pod-1").Name("a"))
		f.hold(f.here.Name("a"))
		time.Sleep(time.Minute)
		got := read(t, f.page, "name=a")
		assert.Contains(t, got, "a looks stuck\n")
		assert.Contains(t, got, "Median hold1 s")
		assert.Equal(t, 5, strings.Count(got, "call | &lt;0.1 ms | 1 s | "))
		assert.Contains(t, got, "call | 1 min |  | ")
	})
}

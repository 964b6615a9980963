package otelx_test

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
)

const (
	lockLost         = "HoldfastLockLost"
	tokenRefused     = "HoldfastFencingTokenRefused"
	storeUnavailable = "HoldfastStoreUnavailable"

	unavailableSummary = "Calls of shop keep failing because the store of its locks is unavailable."
)

// loseLock has the store take the lease away during the work.
func loseLock(f *scrapedFleet, n guard.Name) {
	require.ErrorIs(f.t, guard.Do(f.t.Context(), n, func(ctx context.Context) error {
		require.NoError(f.t, f.store.Lose(n))
		return nil
	}), guard.ErrLost)
}

func useStaleToken(f *scrapedFleet, n guard.Name) {
	require.ErrorIs(f.t, guard.Do(f.t.Context(), n, func(ctx context.Context) error {
		var gate fence.Gate
		newer := fence.Grant{Name: n.String(), Token: fence.From(ctx) + 1, Owner: "x"}
		require.NoError(f.t, gate.Raise(fence.NewContext(ctx, newer, nil)))
		return gate.Raise(ctx)
	}), fence.ErrStale)
}

func TestALostLockAndARefusedTokenRaiseTheirAlertsForAQuarterOfAnHour(t *testing.T) {
	for name, tc := range map[string]struct {
		event   func(*scrapedFleet, guard.Name)
		summary string
	}{
		lockLost:     {loseLock, "shop has lost a lock"},
		tokenRefused: {useStaleToken, "shop has used a stale fencing token"},
	} {
		ofOrders := func(from, to int) firing { return firing{name, "order", tc.summary + " of class order.", from, to} }
		serve := func(f *scrapedFleet, n guard.Name, minutes int) {
			f.pass(minutes, func() { require.NoError(f.t, guard.Do(f.t.Context(), n, nothing)) })
		}
		t.Run(name+"/the first event of a process and a later one", func(t *testing.T) {
			expectAlerts(t, func(f *scrapedFleet) {
				n := f.start("a").Class("order").Name("42")
				serve(f, n, 20)
				tc.event(f, n)
				serve(f, n, 20)
				tc.event(f, n)
				serve(f, n, 14) // Prometheus 2 has one sample more in a range than Prometheus 3, so they end this alert differently.
			}, ofOrders(20, 34), ofOrders(40, 53))
		})
		t.Run(name+"/before the first scrape and without a class", func(t *testing.T) {
			expectAlerts(t, func(f *scrapedFleet) {
				tc.event(f, f.start("a").Name("x"))
				f.pass(20, nil)
			}, firing{name, "", tc.summary + ".", 0, 14})
		})
		t.Run(name+"/again after a restart under the same labels", func(t *testing.T) {
			expectAlerts(t, func(f *scrapedFleet) {
				tc.event(f, f.start("a").Class("order").Name("42"))
				f.pass(20, nil)
				n := f.start("a").Class("order").Name("42")
				serve(f, n, 20)
				tc.event(f, n)
				serve(f, n, 20)
			}, ofOrders(0, 14), ofOrders(40, 54))
		})
		t.Run(name+"/not again after a gap in scraping", func(t *testing.T) {
			expectAlerts(t, func(f *scrapedFleet) {
				tc.event(f, f.start("a").Class("order").Name("42"))
				f.pass(20, nil)
				unreachable := f.targets["a"]
				delete(f.targets, "a")
				f.pass(20, nil)
				f.targets["a"] = unreachable
				f.pass(20, nil)
			}, ofOrders(0, 14))
		})
	}
}

func TestALossRaisesItsAlertWhileTheWorkStillHangs(t *testing.T) {
	expectAlerts(t, func(f *scrapedFleet) {
		n := f.start("a").Name("x")
		require.ErrorIs(f.t, guard.Do(f.t.Context(), n, func(context.Context) error {
			f.pass(5, nil)
			require.NoError(f.t, f.store.Lose(n))
			time.Sleep(30 * time.Second) // The next renewal finds it.
			f.pass(5, nil)
			return nil
		}), guard.ErrLost)
	}, firing{lockLost, "", "shop has lost a lock.", 5, 9})
}

func TestCallsThatKeepFailingRaiseAnAlertAndAFailoverDoesNot(t *testing.T) {
	try := func(f *scrapedFleet, g *guard.Guard) {
		_, err := guard.Try(f.t.Context(), g.Class("order").Name("42"), nothing)
		require.ErrorIs(f.t, err, guard.ErrUnavailable)
	}
	for name, call := range map[string]func(*scrapedFleet, *guard.Guard){
		"Try": try,
		"Idempotent": func(f *scrapedFleet, g *guard.Guard) {
			require.Equal(f.t, http.StatusServiceUnavailable, postPayment(f.t.Context(), idempotentRoute(g, ok)))
		},
		"each process fails once": func(f *scrapedFleet, _ *guard.Guard) {
			clear(f.targets)
			try(f, f.start(fmt.Sprint("pod-", f.minutes)))
		},
	} {
		outage := func(f *scrapedFleet, g *guard.Guard, minutes int) {
			f.store.SetOutage(true)
			f.pass(minutes, func() { call(f, g) })
			f.store.SetOutage(false)
		}
		t.Run(name+"/a quarter of an hour", func(t *testing.T) {
			expectAlerts(t, func(f *scrapedFleet) { outage(f, f.start("a"), 16) }, firing{storeUnavailable, "", unavailableSummary, 11, 15})
		})
		t.Run(name+"/two minutes", func(t *testing.T) {
			expectAlerts(t, func(f *scrapedFleet) { outage(f, f.start("a"), 2); f.pass(20, nil) })
		})
	}
}

func TestFailuresRaiseTheAlertOnlyIfTheyAreATwentiethOfTheCallsOfAProcess(t *testing.T) {
	for successes, want := range map[int][]firing{10: {{storeUnavailable, "", unavailableSummary, 11, 19}}, 30: nil} {
		expectAlerts(t, func(f *scrapedFleet) {
			troubled, healthy := f.start("a").Name("x"), f.start("b").Name("y")
			succeed := func(n guard.Name, calls int) {
				for range calls {
					require.NoError(f.t, guard.Do(f.t.Context(), n, nothing))
				}
			}
			f.pass(20, func() {
				succeed(troubled, successes)
				succeed(healthy, 100)
				f.store.SetOutage(true)
				require.ErrorIs(f.t, guard.Do(f.t.Context(), troubled.Wait(0), nothing), guard.ErrUnavailable)
				f.store.SetOutage(false)
			})
		}, want...)
	}
}

// Such a process has no gauge of the next due time, so HoldfastJobOverdue cannot fire.
func TestAJobThatStartsInAnOutageRaisesTheAlert(t *testing.T) {
	expectAlerts(t, func(f *scrapedFleet) {
		ctx, cancel := context.WithCancel(f.t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		f.store.SetOutage(true)
		n := f.start("a").Name("report")
		running.Go(func() {
			assert.ErrorIs(f.t, job.Run(ctx, n, job.Every(24*time.Hour), func(context.Context, time.Time) error { return nil }), context.Canceled)
		})
		f.pass(15, nil)
	}, firing{storeUnavailable, "", unavailableSummary, 11, 14})
}

func TestALeaderThatCannotReachItsStoreRaisesBothAlerts(t *testing.T) {
	expectAlerts(t, func(f *scrapedFleet) {
		g := f.start("a")
		var leading sync.WaitGroup
		leading.Go(func() { assert.ErrorIs(f.t, guard.Lead(f.t.Context(), g.Name("leader"), untilDone), guard.ErrClosed) })
		f.pass(1, nil)
		f.store.SetOutage(true)
		f.pass(14, nil)
		f.store.SetOutage(false)
		f.shutDown("a", g, time.Second)
		leading.Wait()
	},
		firing{lockLost, "", "shop has lost a lock.", 2, 15},
		firing{storeUnavailable, "", unavailableSummary, 12, 15})
}

func TestContentionRaisesNoAlert(t *testing.T) {
	expectAlerts(t, func(f *scrapedFleet) {
		ctx, holder, n := f.t.Context(), f.start("a").Name("x"), f.start("b").Name("x")
		f.pass(20, func() {
			lock, err := guard.Acquire(ctx, holder)
			require.NoError(f.t, err)
			require.ErrorIs(f.t, guard.Do(ctx, n.Wait(0), nothing), guard.ErrHeld)
			require.ErrorIs(f.t, guard.Do(ctx, n.Wait(time.Second), nothing), guard.ErrHeld)
			limited, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			require.ErrorIs(f.t, guard.Do(limited, n, nothing), context.DeadlineExceeded)
			time.AfterFunc(15*time.Second, func() { assert.NoError(f.t, lock.Release()) })
			require.NoError(f.t, guard.Do(ctx, n, nothing))
		})
	})
}

func TestARollingDeployRaisesNoAlert(t *testing.T) {
	for name, work := range map[string]func(context.Context) error{"work finishes": sleep(70 * time.Second), "work is cancelled": untilDone} {
		t.Run(name, func(t *testing.T) {
			expectAlerts(t, func(f *scrapedFleet) {
				var calls sync.WaitGroup
				launch := func(instance string) *guard.Guard {
					g := f.start(instance)
					calls.Go(func() { _ = guard.Lead(f.t.Context(), g.Name("leader"), untilDone) })
					return g
				}
				old := launch("pod-0")
				for i := range 10 {
					stopping, next := old, launch(fmt.Sprint("pod-", i+1))
					for range 2 { // The second call still waits at the shutdown.
						calls.Go(func() { _ = guard.Do(f.t.Context(), stopping.Name("x").Wait(time.Hour), work) })
					}
					f.pass(1, nil)
					f.shutDown(fmt.Sprint("pod-", i), stopping, 20*time.Second)
					old = next
				}
				f.shutDown("pod-10", old, time.Second)
				calls.Wait()
			})
		})
	}
}

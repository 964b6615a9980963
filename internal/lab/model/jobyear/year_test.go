// Package jobyear_test plays a year of a job on three replicas in virtual time, and compares the
// calls and the recorded history with due times that it works out by itself.
package jobyear_test

import (
	"flag"
	"fmt"
	"log/slog"
	"path"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
)

var (
	all  = flag.Bool("all", false, "play every schedule in every zone")
	days = flag.Int("days", 366, "play only this many days, at most 366")
)

// The zones' rules for a past year no longer change. This one has a leap day.
var newYear = time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)

type variant struct {
	name       string
	skews      [3]time.Duration // how far the time that each replica goes by is ahead
	atMostOnce bool
}

var (
	storeClock = [3]time.Duration{-4 * time.Minute, -4 * time.Minute, -4 * time.Minute}
	ownClocks  = [3]time.Duration{0, 3 * time.Minute, -2 * time.Minute}

	// Each schedule and each zone meets all four.
	variants = []variant{
		{"store clock", storeClock, false},
		{"store clock, AtMostOnce", storeClock, true},
		{"own clocks, AtMostOnce", ownClocks, true},
		{"own clocks", ownClocks, false},
	}
)

func TestAYearAccountsForEveryDueTime(t *testing.T) {
	level, percent := slog.SetLogLoggerLevel(slog.LevelError), debug.SetGCPercent(800)
	t.Cleanup(func() {
		slog.SetLogLoggerLevel(level)
		debug.SetGCPercent(percent)
	})
	for i, s := range schedules {
		for k, name := range zones {
			if !*all && name != s.zone {
				continue
			}
			v := variants[(3*i+k)%len(variants)]
			t.Run(fmt.Sprintf("%s in %s, %s", s.name, path.Base(name), v.name), func(t *testing.T) {
				t.Parallel()
				zone, err := time.LoadLocation(name)
				require.NoError(t, err)
				synctest.Test(t, func(t *testing.T) {
					w := newWorld(t, v, s.rules, zone)
					w.play(i*len(zones) + k)
					w.judge()
				})
			})
		}
	}
}

// world is one job with its store and replicas. Its spans are in the time of [world.now].
type world struct {
	*testing.T
	variant
	zone           *time.Location
	rules          [2]rule
	dues           [2][]time.Time
	store          atomic.Pointer[memstore.Store]
	operator       guard.Name // It has the fastest clock, and always reaches the store.
	random, losses seeded.Rand

	// Only the test's own goroutine uses these.
	processes          [replicas + 1]*process // The last one is the canary, if there is one.
	running            sync.WaitGroup
	current            int  // the index of the rule that replicas start with
	polled             bool // Replicas start as callers of RunDue.
	uses               []use
	disturbed, blocked []span
	pauses             []span
	beforePauses       []span // from the start of downtime until a pause
	unconfirmed        []span // of a pause, from a lost record until the operator pauses the job again
	polls              []span // Replicas called RunDue.
	setBacks           []span // The record returned from the end of the span to its start.
	doubts             []span // No surviving replica knows what became of these due times.
	moves              []span // from the last run of OncePer until the job can write
	journal            []event

	troubled, lossy            atomic.Bool
	nextLength, savesUntilKill atomic.Int64
	runner                     atomic.Pointer[process]

	mu      sync.Mutex
	calls   map[time.Time][]call // by due time
	epoch   int                  // how often the record was lost
	history []*entry             // in the order of recording
	known   map[entryKey]*entry
	samples []sample
}

func newWorld(t *testing.T, v variant, rules [2]rule, zone *time.Location) *world {
	time.Sleep(time.Until(newYear.Add(grid / 2)))
	w := &world{
		T: t, variant: v, zone: zone, rules: rules, random: seeded.New(), losses: seeded.New(),
		known: map[entryKey]*entry{}, calls: map[time.Time][]call{},
	}
	w.store.Store(memstore.New())
	w.operator = newName(t, &process{world: w, skew: w.lead(), reliable: true})
	for i, r := range rules {
		w.dues[i] = r.dueTimes(zone, newYear.AddDate(0, -2, 0), newYear.AddDate(4, 0, 0))
	}
	t.Cleanup(w.running.Wait)
	return w
}

func newName(t *testing.T, store guard.Store) guard.Name {
	locks, err := guard.New(store)
	require.NoError(t, err)
	return locks.Name("report")
}

// lead is how long before a due time the fastest clock reaches it.
func (w *world) lead() time.Duration { return slices.Max(w.skews[:]) }

// now is the time on the fastest clock.
func (w *world) now() time.Time { return time.Now().Add(w.lead()).UTC() }

// sleepUntil waits until the fastest clock shows t.
func (w *world) sleepUntil(t time.Time) { time.Sleep(t.Sub(w.now())) }

// upcoming returns the nth due time from now of the current rule.
func (w *world) upcoming(n int) time.Time {
	dues := w.dues[w.current]
	return dues[indexAfter(dues, w.now())+n-1]
}

// play aims an incident at a run about every second day. Each round has all of them in a new order.
func (w *world) play(seed int) {
	for range seed { // A monthly job has too few runs to meet every incident in one zone.
		w.random.Perm(len(incidents))
	}
	stop := w.monitor()
	defer stop()
	w.startAll()
	var round []int
	for ; w.now().Before(newYear.AddDate(0, 0, *days)) && !w.Failed(); round = round[1:] {
		if len(round) == 0 {
			round = w.random.Perm(len(incidents))
		}
		for range 1 + w.random.IntN(5) {
			time.Sleep(12 * time.Hour)
			w.observe()
		}
		w.leaveGrid()
		w.sleepUntil(w.upcoming(1).Add(-notice))
		began, incident := w.now(), incidents[round[0]]
		w.note("incident: %s", incident.name)
		w.troubled.Store(true)
		incident.play(w)
		time.Sleep(recovery)
		w.troubled.Store(false)
		w.disturbed = append(w.disturbed, span{began, w.now()})
		w.observe()
	}
	w.leaveGrid()
	w.observe()
	w.removeAll()
	w.running.Wait()
}

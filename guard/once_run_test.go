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
	"github.com/holdfast-go/holdfast/internal/runs"
)

func TestALossAfterTheJobIsNoErrorOfTheJob(t *testing.T) {
	for _, limit := range []guard.Option{guard.TTL(time.Second), guard.MaxHold(time.Second)} {
		bubble(t, func(t *testing.T) {
			link := &unlucky{Store: memstore.New()}
			g := newGuard(t, link, limit)
			defer g.Close(t.Context())
			ran, err := guard.OncePer(t.Context(), g.Name("job"), time.Second, func(context.Context) error {
				link.down.Store(true) // The limit passes while the outcome cannot be saved.
				return nil
			})
			require.NoError(t, err)
			assert.True(t, ran)
		})
	}
}

func TestSavingTheOutcomeRevealsALossDuringTheJob(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		_, err := guard.OncePer(t.Context(), newGuard(t, store).Name("job"), time.Hour, func(context.Context) error {
			synctest.Wait() // The first heartbeat is saved.
			unlock(t, store, "job")
			return nil
		})
		assert.ErrorIs(t, err, guard.ErrLost)
	})
}

func TestARunnerGetsTimeToReleaseAfterItsOutcome(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		released := make(chan error, 1)
		f.release = func(_ context.Context, l guard.Lease) error {
			time.Sleep(time.Second)
			released <- f.Store.Release(t.Context(), l)
			return nil
		}
		slow := newGuard(t, guard.Stack(f.Store, func(guard.Store) guard.Store { return f }))
		go guard.OncePer(t.Context(), slow.Name("job"), time.Second, func(context.Context) error {
			time.Sleep(4 * time.Second)
			return nil
		})
		time.Sleep(time.Second)
		next := newGuard(t, f.Store).Name("job")
		assert.False(t, ranNow(t, next, time.Second), "the call came during the run")
		assert.True(t, ranNow(t, next, time.Second))
		assert.NoError(t, <-released)
	})
}

func TestOncePerRecordsAnInterruptedRunAsDead(t *testing.T) {
	for err, want := range map[error]struct {
		state   runs.State
		verdict guard.Verdict
	}{errWork: {runs.Failed, guard.Failed}, guard.ErrClosed: {runs.Dead, guard.Interrupted}} {
		bubble(t, func(t *testing.T) {
			seen := &recorder{}
			n := newGuard(t, memstore.New(), guard.Observe(seen)).Name("a")
			_, got := guard.OncePer(t.Context(), n, time.Hour, func(context.Context) error { return err })
			require.ErrorIs(t, got, err)
			saved, got := guard.LoadSaved(t.Context(), n)
			require.NoError(t, got)
			run := runs.Latest(saved.Value, saved.Time)
			assert.Equal(t, want.state, run.State)
			assert.False(t, run.Vanished())
			assert.Equal(t, want.verdict, seen.events[len(seen.events)-1].Verdict)
		})
	}
}

package guard_test

import (
	"testing"
	"time"

	"github.com/cenkalti/backoff/v4"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/retry"
)

// These are the limits of a wait in docs/locks.md, and the form for redsync in docs/moving.md.
func TestWhatEndsAWait(t *testing.T) {
	const (
		s        = time.Second
		notEnded = time.Duration(-1) // The call gets the lock when the holder's lease ends, after an hour.
		slowEnds = time.Minute + time.Millisecond
	)
	slow := retry.Constant(time.Minute).Attempts(2)
	for name, row := range map[string]struct {
		options                        []guard.Option
		deadline                       time.Duration
		held, polled, refusing, silent time.Duration
	}{
		"none":       {nil, 0, notEnded, notEnded, 30 * s, 30 * s},
		"Wait":       {[]guard.Option{guard.Wait(50 * s)}, 0, 50 * s, 50 * s, 50 * s, 50 * s},
		"a deadline": {nil, 50 * s, 50 * s, 50 * s, 50 * s, 50 * s},
		"NoWait":     {[]guard.Option{guard.NoWait()}, 0, 0, 0, 0, s},
		"WaitBy":     {[]guard.Option{guard.WaitBy(slow)}, 0, slowEnds, slowEnds, slowEnds, slowEnds + 20*s},
		"Backoff":    {[]guard.Option{guard.Backoff(threeTries)}, 0, notEnded, threeTriesTake, threeTriesTake, 30 * s},
		"WaitBy and Backoff": {
			[]guard.Option{guard.WaitBy(slow), guard.Backoff(threeTries)}, 0, slowEnds, slowEnds, threeTriesTake, 30 * s,
		},
		"the form for redsync": {
			[]guard.Option{guard.WaitBy(retry.Constant(s / 10).Attempts(32)), guard.Wait(32*s/10 + s)},
			0, 3131 * time.Millisecond, 3131 * time.Millisecond, 3131 * time.Millisecond, 4200 * time.Millisecond,
		},
	} {
		for situation, column := range map[string]struct {
			prepare func(*faults)
			want    error
			after   time.Duration
		}{
			"held":     {func(*faults) {}, guard.ErrHeld, row.held},
			"polled":   {poll, guard.ErrHeld, row.polled},
			"refusing": {func(f *faults) { f.mode.Store(refuses) }, guard.ErrUnavailable, row.refusing},
			"silent":   {func(f *faults) { f.mode.Store(frozen) }, guard.ErrUnavailable, row.silent},
		} {
			t.Run(name+", "+situation, func(t *testing.T) {
				bubble(t, func(t *testing.T) {
					store := newFaults()
					rival(t, store, "a", time.Hour)
					column.prepare(store)
					g := newGuard(t, store, row.options...)
					switch {
					case row.deadline > 0:
						limitedCalls["deadline"](t, g.Name("a"), row.deadline).is(t, column.want, column.after)
					case column.after == notEnded:
						require.NoError(t, (<-startCall(t, g.Name("a"))).err)
					default:
						(<-startCall(t, g.Name("a"))).is(t, column.want, column.after)
					}
					store.mode.Store(passes)
					time.Sleep(time.Minute)
					require.NoError(t, g.Close(t.Context()))
				})
			})
		}
	}
}

func TestALiteralOfBackoffEndsAWaitAtItsMaxElapsedTime(t *testing.T) {
	literal := func() backoff.BackOff {
		return &backoff.ExponentialBackOff{
			InitialInterval: 200 * time.Millisecond, Multiplier: 1, MaxInterval: time.Second, MaxElapsedTime: 500 * time.Millisecond,
		}
	}
	for _, policy := range []retry.Policy{retry.From(literal), func() retry.Backoff { return literal() }} {
		bubble(t, func(t *testing.T) {
			store := newFaults()
			rival(t, store, "a", time.Hour)
			g := newGuard(t, store, guard.WaitBy(policy), guard.Wait(time.Minute))
			(<-startCall(t, g.Name("a"))).is(t, guard.ErrHeld, 402*time.Millisecond)
			require.NoError(t, g.Close(t.Context()))
		})
	}
}

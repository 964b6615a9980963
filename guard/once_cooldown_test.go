package guard_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// laggingStore is a store on a slow link. Acquisitions are delayed on their way to it, and the
// answers to reads on their way back.
type laggingStore struct {
	*memstore.Store
	acquireLag, loadLag time.Duration
}

func (s laggingStore) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	time.Sleep(s.acquireLag)
	return s.Store.Acquire(ctx, r)
}

func (s laggingStore) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	defer time.Sleep(s.loadLag)
	return s.Store.Load(ctx, l)
}

// A cool-down that expires while a call is under way must not pass for one that an operator has
// ended, which would allow a second run in the period.
func TestOnlyAnUnlockAllowsARunNearTheEndOfACoolDown(t *testing.T) {
	const (
		period   = 10 * time.Second
		coolDown = 9 * time.Second
		lag      = 100 * time.Millisecond
	)
	for name, tc := range map[string]struct {
		link     laggingStore
		period   time.Duration // of the second call
		calledAt time.Duration // counted from the start of the first run
		unlocked bool
		wantRun  bool
	}{
		"a longer period, and a request that arrives after the end": {
			link: laggingStore{acquireLag: lag}, period: time.Hour, calledAt: coolDown - lag/2,
		},
		"a longer period, and a slow read after the end": {
			link: laggingStore{loadLag: lag}, period: time.Hour, calledAt: coolDown + lag/2,
		},
		"a longer period, and an end that is rounded down": {
			period: time.Hour, calledAt: coolDown - 100*time.Microsecond,
		},
		"the same period, and a request that arrives after the end": {
			link: laggingStore{acquireLag: lag}, period: period, calledAt: coolDown - lag/2,
		},
		"the same period, and a slow read after the end": {
			link: laggingStore{loadLag: lag}, period: period, calledAt: coolDown, wantRun: true,
		},
		"the same period, and a call on time whose read takes a fifth of it": {
			link: laggingStore{loadLag: period / 5}, period: period, calledAt: period, wantRun: true,
		},
		"a longer period, and a call on time whose read takes a fifth of it": {
			link: laggingStore{loadLag: 4 * time.Second}, period: 20 * time.Second, calledAt: 20 * time.Second, wantRun: true,
		},
		"an unlock, and the same period": {
			link: laggingStore{acquireLag: lag, loadLag: lag}, period: period, calledAt: coolDown - lag - lag/10, unlocked: true, wantRun: true,
		},
		"an unlock, and a longer period": {
			link: laggingStore{acquireLag: lag, loadLag: lag}, period: time.Hour, calledAt: coolDown - lag - lag/10, unlocked: true, wantRun: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store, began := memstore.New(), time.Now()
				ran, err := guard.OncePer(t.Context(), newGuard(t, store).Name("job"), period, func(context.Context) error {
					time.Sleep(500 * time.Microsecond) // The release rounds the remaining cool-down to milliseconds.
					return nil
				})
				require.NoError(t, err)
				require.True(t, ran)

				time.Sleep(time.Until(began.Add(tc.calledAt)))
				if tc.unlocked {
					unlock(t, store, "job")
				}
				tc.link.Store = store
				assert.Equal(t, tc.wantRun, ranNow(t, newGuard(t, tc.link).Name("job"), tc.period))
			})
		})
	}
}

func TestACallThatWaitsOutAnOutageSkipsTheRunOfAnotherReplica(t *testing.T) {
	const period = 10 * time.Second
	bubble(t, func(t *testing.T) {
		link := &unlucky{Store: memstore.New()}
		require.True(t, ranNow(t, newGuard(t, link.Store).Name("job"), period))

		link.down.Store(true)
		time.AfterFunc(period, func() { link.down.Store(false) })
		cutOff := newGuard(t, link).Name("job")
		assert.False(t, ranNow(t, cutOff, period), "the call was made in the period of the first run")
		assert.True(t, ranNow(t, cutOff, period), "the next period has begun")
	})
}

// The time that a read spends in an outage says nothing about the time of the call.
func TestACallThatIsRefusedBeforeAnOutageSkipsThatRun(t *testing.T) {
	const period = 10 * time.Second
	bubble(t, func(t *testing.T) {
		link := &unlucky{Store: memstore.New(), nth: 2, mishap: mishap{broken: true, outage: 2 * period}}
		require.True(t, ranNow(t, newGuard(t, link.Store).Name("job"), period))

		called := time.Now()
		assert.False(t, ranNow(t, newGuard(t, link).Name("job"), period))
		assert.GreaterOrEqual(t, time.Since(called), 2*period, "the read has met the outage")
	})
}

package kubestore_test

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/kubestore"
)

func TestFreshProcessGetsAnExpiredNameAtItsFirstTry(t *testing.T) {
	c := parallel(t)
	c.acquire(c.store(), "alive", time.Hour)
	dead := c.acquire(c.store(), "dead", time.Second)
	time.Sleep(dead.TTL + margin)
	assert.Greater(t, c.acquire(c.store(), "dead", time.Hour).Token, dead.Token)
	_ = c.refused(c.store(), "alive")
}

type refusalCounter struct {
	*kubestore.Store
	refusals *atomic.Int32
}

func (s refusalCounter) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	l, err := s.Store.Acquire(ctx, r)
	if errors.Is(err, guard.ErrHeld) {
		s.refusals.Add(1)
	}
	return l, err
}

func TestOncePerRunsInEachPeriodFromOneShotProcesses(t *testing.T) {
	c := parallel(t)
	var refusals atomic.Int32
	runs := func(period time.Duration) bool {
		locks := c.guard(refusalCounter{c.store(), &refusals})
		defer locks.Close(t.Context())
		ran, err := guard.OncePer(t.Context(), locks.Name("report"), period, func(context.Context) error { return nil })
		require.NoError(t, err)
		return ran
	}
	for range 2 {
		assert.True(t, runs(time.Second))
		time.Sleep(time.Second)
	}
	time.Sleep(2 * time.Second) // A new process may see the end of a cool-down this late.
	refusals.Store(0)
	assert.True(t, runs(time.Second))
	assert.Zero(t, refusals.Load(), "the process had to watch the cool-down run out")
	assert.False(t, runs(time.Hour))
}

func (c cluster) storeWithDate(off time.Duration) *kubestore.Store {
	return c.storeBehind(func(r *http.Request) (*http.Response, error) {
		res, err := c.forward(r)
		if err == nil {
			res.Header.Set("Date", time.Now().Add(off).UTC().Format(http.TimeFormat))
		}
		return res, err
	})
}

func TestWrongDateOfAProxyChangesNothing(t *testing.T) {
	t.Parallel()
	for _, off := range []time.Duration{-24 * time.Hour, 24 * time.Hour} {
		t.Run(off.String(), func(t *testing.T) {
			c := parallel(t)
			alive := c.acquire(c.store(), "alive", time.Hour)
			c.save(c.store(), alive, "1")
			dead := c.acquire(c.storeWithDate(off), "dead", time.Second)
			assert.WithinDuration(t, time.Now(), time.UnixMicro(int64(dead.Token)), patience)
			time.Sleep(dead.TTL + margin)

			_ = c.refused(c.storeWithDate(off), "alive")
			assert.Equal(t, "1", c.load(c.storeWithDate(off), alive).Value)
			assert.Contains(t, c.listed(c.storeWithDate(off)), "alive")
			c.acquire(c.storeWithDate(off), "dead", time.Hour)
		})
	}
}

func TestClearedManagedFieldsEndNoLeaseAndComeBack(t *testing.T) {
	c := parallel(t)
	s := c.store()
	l := c.acquire(s, "a", time.Hour)
	require.Empty(t, c.send(http.MethodPatch, "a", `{"metadata": {"managedFields": [{}]}}`).Metadata.ManagedFields)
	_ = c.refused(c.store(), "a")
	_ = c.refused(c.storeWithDate(24*time.Hour), "a")
	require.NoError(t, s.Release(t.Context(), l))

	time.Sleep(c.acquire(s, "a", time.Second).TTL + margin)
	c.acquire(c.store(), "a", time.Hour)
}

func TestLabelsOfOthersSurviveAndDoNotProlongADeadLease(t *testing.T) {
	t.Parallel()
	for who, wait := range map[string]time.Duration{"observer": 0, "newcomer": margin} {
		t.Run(who, func(t *testing.T) {
			c := parallel(t)
			s := c.store()
			time.Sleep(c.acquire(s, "a", time.Second).TTL + wait)
			c.send(http.MethodPatch, "a", `{"metadata": {"labels": {"team": "shop"}, "annotations": {"note": "kept"}}}`)
			if who == "newcomer" {
				s = c.store()
			}
			l := c.acquire(s, "a", time.Hour)
			c.send(http.MethodPatch, "a", `{"metadata": {"labels": {"tier": "web"}}}`)
			require.NoError(t, s.Release(t.Context(), l))
			stored := c.send(http.MethodGet, "a", "").Metadata
			assert.Subset(t, stored.Labels, map[string]string{"team": "shop", "tier": "web"})
			assert.Equal(t, "kept", stored.Annotations["note"])
		})
	}
}

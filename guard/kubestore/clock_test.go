package kubestore_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/kubestore"
)

func TestNewProcessSeesTheEndOfALeaseWithinFourSecondsWhateverItsClock(t *testing.T) {
	for _, ahead := range []time.Duration{-time.Hour, -time.Second, 0, 999 * time.Millisecond, time.Hour} {
		withMock(t, func(m *mock) {
			m.ahead = ahead
			l := m.acquire(m.store(), "a")
			assert.WithinDuration(m, time.Now().Add(ahead), time.UnixMicro(int64(l.Token)), time.Second)
			time.Sleep(l.TTL - 1)
			m.ahead += 2 * time.Second // Another API server answers.
			_ = m.refused(m.store())
			m.ahead = ahead
			time.Sleep(4 * time.Second)
			assert.Greater(m, m.acquire(m.store(), "b").Token, l.Token)
		})
	}
}

func TestAnAgeIsTooHighByAtMostTheTolerance(t *testing.T) {
	withMock(t, func(m *mock) {
		m.ahead = time.Hour + 999*time.Millisecond
		l := m.acquire(m.store(), "a")
		m.ahead += 2 * time.Second // Another API server answers.
		time.Sleep(time.Millisecond)
		reader := m.store()
		holders, _, err := reader.Inspect(m.Context(), l.Name)
		require.NoError(m, err)
		assert.Greater(m, holders[0].Age, 2*time.Second)
		assert.LessOrEqual(m, holders[0].Age, reader.AgeTolerance())
	})
}

func TestProcessThatSawTheWriteNeedsNoMargin(t *testing.T) {
	withMock(t, func(m *mock) {
		l, standby := m.acquire(m.store(), "a"), m.store()
		_ = m.refused(standby)
		time.Sleep(l.TTL - time.Millisecond)
		assert.Equal(m, time.Millisecond, m.refused(standby).RetryIn)
		time.Sleep(time.Millisecond)
		m.acquire(standby, "b")
	})
}

func TestWithoutManagedFieldsANewProcessAllowsAMinute(t *testing.T) {
	withMock(t, func(m *mock) {
		l := m.acquire(m.store(), "a")
		m.lease = strings.Replace(m.lease, "managedFields", "cleared", 1)
		time.Sleep(l.TTL + time.Minute - time.Second)
		_ = m.refused(m.store())
		time.Sleep(time.Second)
		m.acquire(m.store(), "b")
	})
}

type slowLink struct {
	*mock
	trip time.Duration
}

func (s slowLink) RoundTrip(r *http.Request) (*http.Response, error) {
	time.Sleep(s.trip)
	return s.mock.RoundTrip(r)
}

func TestLeaderLastsIfEachRequestTakesASixthOfItsTTL(t *testing.T) {
	for _, ttl := range []time.Duration{2 * time.Second, 15 * time.Second} {
		withMock(t, func(m *mock) {
			defer time.Sleep(time.Minute) // The last requests have to end inside the bubble.
			require.NoError(m, m.store().Release(m.Context(), m.acquire(m.store(), "a")))
			s, err := kubestore.New(&http.Client{Transport: slowLink{m, ttl / 6}}, "https://mock.invalid", "shop")
			require.NoError(m, err)
			locks, err := guard.New(s, guard.TTL(ttl))
			require.NoError(m, err)
			assert.NoError(m, guard.Do(m.Context(), locks.Name("jobs", "Report"), func(ctx context.Context) error {
				time.Sleep(10 * ttl)
				return context.Cause(ctx)
			}), ttl)
		})
	}
}

// With its usual settings client-go may wait 10 s for a write, pause for 2 s, and try for 10 s more.
func TestNewProcessAllowsForASlowWriteOfClientGo(t *testing.T) {
	withMock(t, func(m *mock) {
		m.lease = `{"metadata": {"uid": "u", "resourceVersion": "1", "name": "n",
			"managedFields": [{"time": "2000-01-01T00:00:00Z", "fieldsV1": {"f:spec": {"f:renewTime": {}}}}]},
			"spec": {"holderIdentity": "old-pod", "leaseDurationSeconds": 15}}`
		time.Sleep(22 * time.Second)
		assert.True(m, m.refused(m.store()).Foreign)
		time.Sleep(12 * time.Second)
		m.acquire(m.store(), "b")
	})
}

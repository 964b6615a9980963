package kubestore_test

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

const quotaExceeded = `{"message": "leases.coordination.k8s.io \"report\" is forbidden: exceeded quota: objects, requested: ..."}`

func TestWaiterGetsTheRoomThatASweepMakes(t *testing.T) {
	for _, ahead := range []time.Duration{0, time.Hour} { // With a wrong clock a dry run meets the quota first.
		withMock(t, func(m *mock) {
			var deleted time.Time
			m.ahead, m.intercept = ahead, func(w http.ResponseWriter, r *http.Request) bool {
				switch {
				case r.Method == http.MethodPut && (deleted.IsZero() || time.Since(deleted) < time.Second): // The quota lags.
					return answer(w, http.StatusForbidden, quotaExceeded)
				case r.Method == http.MethodDelete:
					deleted = time.Now()
					return true
				}
				return isCollection(r) && deleted.IsZero() && answer(w, http.StatusOK, `{"items": [{"metadata": {"name": "idle",
					"annotations": {"holdfast-record": "{\"format\":1,\"name\":\"idle\",\"updated\":\"1999-01-01T00:00:00Z\"}"}}}]}`)
			}
			locks, err := guard.New(m.store())
			require.NoError(m, err)
			assert.NoError(m, guard.Do(m.Context(), locks.Name("report").Wait(2*time.Second), func(context.Context) error { return nil }))
			assert.NoError(m, locks.Close(m.Context()))
		})
	}
}

func TestFullQuotaIsNamedAndLeavesNothingToRelease(t *testing.T) {
	withMock(t, func(m *mock) {
		s, full := m.refusing(reply(http.MethodPut, http.StatusForbidden, quotaExceeded))
		full.Store(true)
		locks, err := guard.New(s)
		require.NoError(m, err)
		err = guard.Do(m.Context(), locks.Name("report").Wait(time.Second), func(context.Context) error { return nil })
		require.ErrorIs(m, err, guard.ErrUnavailable)
		assert.ErrorContains(m, err, "quota of Leases is used up")
		assert.ErrorContains(m, err, "exceeded quota: objects")
		assert.NotContains(m, err.Error(), "Role")
		assert.NoError(m, locks.Close(m.Context()))
	})
}

func TestCampaignOutlastsAQuotaAndSweepsEveryTenSeconds(t *testing.T) {
	for verb := range campaigns {
		for body, want := range map[string]float64{quotaExceeded: 15, `{"message": "status unknown for quota: objects"}`: 0} {
			withMock(t, func(m *mock) {
				var sweeps atomic.Int32
				s, full := m.refusing(func(r *http.Request) (*http.Response, error) {
					if r.URL.Query().Has("labelSelector") {
						sweeps.Add(1)
					}
					return reply(http.MethodPut, http.StatusForbidden, body)(r)
				})
				full.Store(true)
				worked, ended := m.campaign(s, verb)
				time.Sleep(149 * time.Second)
				assert.InDelta(m, want, sweeps.Load(), want/3, verb)
				full.Store(false)
				time.Sleep(20 * time.Second)
				assert.Empty(m, ended, verb)
				assert.Positive(m, worked.Load(), verb)
			})
		}
	}
}

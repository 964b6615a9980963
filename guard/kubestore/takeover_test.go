package kubestore_test

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// writeHolder sets the holder as client-go does, which keeps the annotations.
func (m *mock) writeHolder(holder string) {
	var lease object
	require.NoError(m, json.Unmarshal([]byte(m.lease), &lease))
	spec := lease["spec"].(object)
	spec["holderIdentity"], spec["leaseDurationSeconds"] = holder, 15
	body, err := json.Marshal(lease)
	require.NoError(m, err)
	resp, err := m.RoundTrip(httptest.NewRequest(http.MethodPut, "/leases/x", bytes.NewReader(body)))
	require.NoError(m, err)
	defer resp.Body.Close()
	require.Equal(m, http.StatusOK, resp.StatusCode)
}

func TestAReleaseReportsALossToClientGo(t *testing.T) {
	for _, stillHolds := range []bool{true, false} {
		t.Run(strconv.FormatBool(stillHolds), func(t *testing.T) {
			withMock(t, func(m *mock) {
				defer time.Sleep(time.Minute)
				m.compareVersions()
				s := m.store()
				l := m.acquire(s, "owner")
				m.writeHolder("") // An operator frees the Lease.
				m.writeHolder("controller-1")
				if time.Sleep(2 * time.Second); !stillHolds {
					m.writeHolder("")
				}
				assert.ErrorIs(m, s.Release(m.Context(), l), guard.ErrLost)
			})
		})
	}
}

package kubestore_test

import (
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// writeAsClientGo replaces the spec and keeps the metadata, as client-go's election does.
// internal/lab/clientgo runs the real one.
func (c cluster) writeAsClientGo(name, holder string, seconds int) {
	l := map[string]any{"metadata": map[string]any{"name": name}}
	if err := c.Do(http.MethodGet, c.path(name), nil, &l); err != nil {
		require.ErrorContains(c, err, "404")
	}
	now := time.Now().UTC().Format("2006-01-02T15:04:05.000000Z")
	l["spec"] = map[string]any{"holderIdentity": holder, "leaseDurationSeconds": seconds, "acquireTime": now, "renewTime": now}
	body, err := json.Marshal(l)
	require.NoError(c, err)
	c.send(http.MethodPut, name, string(body))
}

func TestClientGoIsToldOfOneSecondMore(t *testing.T) {
	c := parallel(t)
	s := c.store()
	for ttl, want := range map[time.Duration]int{time.Hour: 3601, time.Hour + time.Millisecond: 3602} {
		l := c.acquire(s, "a", ttl)
		spec := c.send(http.MethodGet, "a", "").Spec
		assert.Equal(t, want, spec.LeaseDurationSeconds)
		assert.NotEmpty(t, spec.HolderIdentity)
		require.NoError(t, s.Release(t.Context(), l))
		assert.Empty(t, c.send(http.MethodGet, "a", "").Spec.HolderIdentity)
	}
}

func TestTermOfClientGoOverridesTheAnnotation(t *testing.T) {
	c := parallel(t)
	s := c.store()
	l := c.acquire(s, "a", time.Hour)
	c.save(s, l, "1")
	c.writeAsClientGo("a", l.Label, 3600)
	assert.ErrorIs(t, s.Release(t.Context(), l), guard.ErrLost)
	held := c.refused(s, "a")
	assert.True(t, held.Foreign)
	assert.Equal(t, l.Label, held.Holder)
	assert.Zero(t, held.Token)

	c.writeAsClientGo("a", l.Label, 1)
	_, _, err := s.Inspect(t.Context(), "a")
	require.NoError(t, err)
	time.Sleep(time.Second)
	assert.Greater(t, c.acquire(s, "a", time.Hour).Token, l.Token)
	assert.Equal(t, "1", c.load(s, l).Value)
}

// This is why the manual says to turn ReleaseOnCancel off.
func TestLateReleaseOfClientGoEndsTheLeaseButKeepsOrder(t *testing.T) {
	c := parallel(t)
	s := c.store()
	l := c.acquire(s, "a", time.Hour)
	c.writeAsClientGo("a", "", 1)
	_, err := s.Renew(t.Context(), l)
	assert.ErrorIs(t, err, guard.ErrLost)
	assert.Greater(t, c.acquire(c.store(), "a", time.Hour).Token, l.Token)
}

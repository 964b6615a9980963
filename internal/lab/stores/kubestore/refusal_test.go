package kubestore_test

import (
	"context"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/retry"
)

func TestFullQuotaStartsASweep(t *testing.T) {
	c := parallel(t)
	c.createIdle("idle", "1", "")
	quotas := "/api/v1/namespaces/" + c.namespace + "/resourcequotas"
	const hard = `"hard": {"count/leases.coordination.k8s.io": "1"}`
	count := func(used string) { // No controller runs here.
		status := `{"status": {` + hard + `, "used": {"count/leases.coordination.k8s.io": "` + used + `"}}}`
		require.NoError(t, c.Do(http.MethodPatch, quotas+"/q/status", []byte(status), nil))
	}
	require.NoError(t, c.Do(http.MethodPost, quotas, []byte(`{"metadata": {"name": "q"}, "spec": {`+hard+`}}`), nil))
	require.NoError(t, c.Do(http.MethodPatch, quotas+"/q/status", []byte(`{"status": {`+hard+`}}`), nil))
	s := c.store()
	require.Eventually(t, func() bool {
		return c.Do(http.MethodPut, c.path("new?dryRun=All"), []byte(`{"metadata": {"name": "new"}}`), nil) != nil
	}, patience, tick)
	_, err := s.Acquire(t.Context(), request("new", time.Hour))
	require.ErrorContains(t, err, "status unknown for quota")
	assert.False(t, retry.IsPermanent(err))

	count("1")
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		_, err := s.Acquire(c.Context(), request("new", time.Hour))
		assert.ErrorContains(t, err, "quota of Leases is used up")
	}, patience, tick)
	require.Eventually(t, func() bool { return !slices.Contains(c.leaseNames(), "idle") }, patience, tick)
	count("0")
	assert.NoError(t, guard.Do(t.Context(), c.guard(s).Name("new").Wait(patience), func(context.Context) error { return nil }))
}

func TestCampaignOutlastsARoleThatIsAppliedAnew(t *testing.T) {
	c := parallel(t)
	client, roles := c.Client(c.account("my-app")), "/apis/rbac.authorization.k8s.io/v1/namespaces/"+c.namespace+"/roles"
	role, _ := c.manual()
	c.bind(role, client)
	refusals := make(chan struct{}, 1)
	s := c.storeBehind(func(r *http.Request) (*http.Response, error) {
		res, err := client.Transport.RoundTrip(r)
		if err == nil && res.StatusCode == http.StatusForbidden {
			select {
			case refusals <- struct{}{}:
			default:
			}
		}
		return res, err
	})
	require.NoError(t, s.Release(t.Context(), c.acquire(s, "a", time.Hour)))
	require.NoError(t, c.Do(http.MethodDelete, roles+"/holdfast", nil, nil))
	other := c.storeWith(client)
	require.Eventually(t, func() bool { _, _, err := other.Inspect(t.Context(), "a"); return err != nil }, patience, tick)

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	name, ended := c.guard(s).Name("a"), make(chan error, 1)
	go func() { ended <- guard.Lead(ctx, name, func(context.Context) error { return nil }) }()
	receive(t, refusals)
	require.NoError(t, c.Do(http.MethodPost, roles, []byte(role), nil))
	assert.NoError(t, <-ended)
}

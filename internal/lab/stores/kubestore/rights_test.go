package kubestore_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/kubestore"
	"github.com/holdfast-go/holdfast/internal/kubeclient"
)

// account creates a service account without rights, and returns its token.
func (c cluster) account(name string) string {
	accounts := "/api/v1/namespaces/" + c.namespace + "/serviceaccounts"
	require.NoError(c, c.Do(http.MethodPost, accounts, fmt.Appendf(nil, `{"metadata": {"name": %q}}`, name), nil))
	var answer struct{ Status struct{ Token string } }
	require.NoError(c, c.Do(http.MethodPost, accounts+"/"+name+"/token", []byte(`{}`), &answer))
	return answer.Status.Token
}

// manual returns the objects that the manual shows, for this namespace.
func (c cluster) manual() (role, binding string) {
	page, err := os.ReadFile("../../../../docs/stores/kubernetes.md")
	require.NoError(c, err)
	blocks := regexp.MustCompile("(?s)```json(.*?)```").FindAllStringSubmatch(strings.ReplaceAll(string(page), "my-namespace", c.namespace), 2)
	require.Len(c, blocks, 2)
	return blocks[0][1], blocks[1][1]
}

// bind gives role to the account my-app, and returns once its client may read the Lease "a".
func (c cluster) bind(role string, client *http.Client) {
	rbac := "/apis/rbac.authorization.k8s.io/v1/namespaces/" + c.namespace
	_, binding := c.manual()
	require.NoError(c, c.Do(http.MethodPost, rbac+"/roles", []byte(role), nil))
	require.NoError(c, c.Do(http.MethodPost, rbac+"/rolebindings", []byte(binding), nil))
	s := c.storeWith(client)
	require.Eventually(c, func() bool {
		_, _, err := s.Inspect(c.Context(), "a")
		return err == nil
	}, patience, tick)
}

func (c cluster) storeLimitedTo(rule string) *kubestore.Store {
	client := c.Client(c.account("my-app"))
	c.bind(`{"metadata": {"name": "holdfast"}, "rules": [{"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], `+rule+`}]}`, client)
	return c.storeWith(client)
}

func (c cluster) warnings(found guard.Findings) (texts []string) {
	require.NoError(c, found.Err())
	for _, f := range found {
		if f.Advice != "" {
			texts = append(texts, f.Text)
		}
	}
	return texts
}

func TestErrorForMissingRightsShowsARoleThatWorks(t *testing.T) {
	c := parallel(t)
	client := c.Client(c.account("my-app"))
	s := c.storeWith(client)
	_, err := s.Acquire(t.Context(), request("a", time.Hour))
	require.ErrorIs(t, err, guard.ErrUnsupported)
	assert.ErrorIs(t, s.Check(t.Context()), guard.ErrUnsupported)
	_, role, _ := strings.Cut(err.Error(), "to the account: ")
	documented, _ := c.manual()
	assert.JSONEq(t, documented, role)

	c.bind(role, client)
	found := s.Diagnose(t.Context())
	assert.Empty(t, c.warnings(found))
	assert.Contains(t, found[len(found)-1].Text, "Kubernetes v1.")
}

func TestDiagnoseNamesTheRightsThatLocksCanDoWithout(t *testing.T) {
	c := parallel(t)
	s := c.storeLimitedTo(`"verbs": ["get", "create", "update"]`)
	assert.Equal(t, []string{"locks and jobs cannot be listed", "waiters poll, since they cannot watch", "idle Leases cannot be deleted"},
		c.warnings(s.Diagnose(t.Context())))
	assert.ErrorIs(t, s.List(t.Context(), nil), guard.ErrUnsupported)

	l := c.acquire(s, "a", time.Hour)
	wake := c.wait(s, "a")
	require.NoError(t, s.Release(t.Context(), l))
	receive(t, wake)
}

func TestRoleWithResourceNamesIsEnough(t *testing.T) {
	c := parallel(t)
	s := c.storeLimitedTo(`"verbs": ["get", "watch", "create", "update"], "resourceNames": ["a"]`)
	require.NoError(t, s.Release(t.Context(), c.acquire(s, "a", time.Hour)))
	_, err := s.Acquire(t.Context(), request("b", time.Hour))
	assert.ErrorContains(t, err, "403")
	assert.ErrorContains(t, s.Check(t.Context()), "403")
}

func TestAccountThatOnlyReadsSeesALeaseEnd(t *testing.T) {
	c := parallel(t)
	s := c.storeLimitedTo(`"verbs": ["get", "list"]`)
	c.acquire(c.store(), "alive", time.Hour)
	time.Sleep(c.acquire(c.store(), "dead", time.Second).TTL + margin)
	holders, _, err := s.Inspect(t.Context(), "dead")
	require.NoError(t, err)
	assert.Empty(t, holders)
	assert.Equal(t, []string{"alive"}, c.listed(s))
}

func TestWrongSettingsEndACampaign(t *testing.T) {
	c := parallel(t)
	elsewhere := c
	elsewhere.namespace = "missing"
	for want, s := range map[string]guard.Store{
		"401":                 c.storeWith(c.Client("wrong")),
		"certificate":         c.storeWith(kubeclient.New(nil, nil)),
		`"missing" not found`: elsewhere.store(),
	} {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		err := guard.Lead(ctx, c.guard(s).Name("a"), func(context.Context) error { return nil })
		assert.ErrorContains(t, err, want)
		assert.NoError(t, ctx.Err())
		cancel()
	}
}

func TestPodReadsItsRotatedToken(t *testing.T) {
	c, dir := newCluster(t), t.TempDir()
	host, port, _ := net.SplitHostPort(c.Addr())
	t.Setenv("KUBERNETES_SERVICE_HOST", host)
	t.Setenv("KUBERNETES_SERVICE_PORT", port)
	_, err := kubeclient.InPod(dir)
	require.ErrorContains(t, err, "automountServiceAccountToken")

	mount := func(name, text string) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text+"\n"), 0o600))
	}
	ca, err := os.ReadFile(c.CAFile)
	require.NoError(t, err)
	mount("ca.crt", string(ca))
	mount("namespace", c.namespace)
	mount("token", c.Token)
	pod, err := kubeclient.InPod(dir)
	require.NoError(t, err)
	require.Equal(t, c.URL, pod.URL)
	require.Equal(t, c.namespace, pod.Namespace)
	s := c.storeWith(pod.Client)
	l := c.acquire(s, "a", time.Hour)

	mount("token", "expired")
	_, err = s.Renew(t.Context(), l)
	require.ErrorContains(t, err, "401")
	mount("token", c.account("my-app"))
	role, _ := c.manual()
	c.bind(role, pod.Client)
	_, err = s.Renew(t.Context(), l)
	assert.NoError(t, err)
}

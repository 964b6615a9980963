package kubestore_test

import (
	"crypto/rand"
	"flag"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/kubestore"
	"github.com/holdfast-go/holdfast/internal/testenv/kubeserver"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

const (
	patience = time.Minute // It only ends a test that would hang.
	tick     = 100 * time.Millisecond
	margin   = 4 * time.Second // A new process may see the end of a lease this late.
)

func TestMain(m *testing.M) {
	flag.Set("test.parallel", "8") // Most tests wait for a lease to end.
	m.Run()
}

var sharedServer = sync.OnceValues(kubeserver.Start)

// cluster is one test's namespace on the shared server.
type cluster struct {
	*testing.T
	*kubeserver.Server
	namespace string
}

func newCluster(t *testing.T) cluster {
	server, err := sharedServer()
	proc.Check(t, err)
	namespace, err := server.NewNamespace()
	require.NoError(t, err)
	return cluster{t, server, namespace}
}

func parallel(t *testing.T) cluster {
	t.Parallel()
	return newCluster(t)
}

// store returns the store of a process that has just started.
func (c cluster) store() *kubestore.Store { return c.storeWith(c.Admin) }

func (c cluster) storeWith(client *http.Client) *kubestore.Store {
	s, err := kubestore.New(client, c.URL, c.namespace)
	require.NoError(c, err)
	c.Cleanup(func() { s.Close() })
	return s
}

func (c cluster) guard(s guard.Store) *guard.Guard {
	locks, err := guard.New(s)
	require.NoError(c, err)
	return locks
}

type proxy func(*http.Request) (*http.Response, error)

func (p proxy) RoundTrip(r *http.Request) (*http.Response, error) { return p(r) }

func (c cluster) storeBehind(p proxy) *kubestore.Store {
	return c.storeWith(&http.Client{Transport: p})
}

func (c cluster) forward(r *http.Request) (*http.Response, error) {
	return c.Admin.Transport.RoundTrip(r)
}

func request(name string, ttl time.Duration) guard.Request {
	return guard.Request{Name: name, Owner: rand.Text()[:22], TTL: ttl, Label: "pod-1"}
}

func (c cluster) acquire(s guard.Store, name string, ttl time.Duration) guard.Lease {
	c.Helper()
	l, err := s.Acquire(c.Context(), request(name, ttl))
	require.NoError(c, err)
	return l
}

func (c cluster) refused(s guard.Store, name string) *guard.HeldError {
	c.Helper()
	_, err := s.Acquire(c.Context(), request(name, time.Hour))
	var held *guard.HeldError
	require.ErrorAs(c, err, &held)
	return held
}

func (c cluster) path(name string) string {
	return "/apis/coordination.k8s.io/v1/namespaces/" + c.namespace + "/leases/" + name
}

type lease struct {
	Metadata struct {
		Name                string
		Labels, Annotations map[string]string
		ManagedFields       []any
	}
	Spec struct {
		HolderIdentity                         string
		LeaseDurationSeconds, LeaseTransitions int
	}
}

func (c cluster) send(method, name, body string) (l lease) {
	c.Helper()
	require.NoError(c, c.Do(method, c.path(name), []byte(body), &l))
	return l
}

package kubestore

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/casstore"
	"github.com/holdfast-go/holdfast/internal/kubeclient"
	"github.com/holdfast-go/holdfast/internal/optional"
)

type locks = casstore.Store

// Store keeps locks in the Leases of one namespace. It is a [guard.Store], [guard.Inspector],
// [guard.Saver], [guard.JobLister] and [guard.Checker]. All methods may be called concurrently.
type Store struct {
	*locks
	leases *leases
}

var namespaceName = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)

var (
	_ optional.AgeTolerator    = (*Store)(nil)
	_ optional.CommandTargeter = (*Store)(nil)
)

// New returns a Store on the API server at serverURL. It sends nothing yet. The client supplies the
// authentication; with client-go, pass rest.HTTPClientFor(config) and config.Host.
//
// The client may be shared. If its connections stop answering, the Store makes it open new ones.
func New(client *http.Client, serverURL, namespace string) (*Store, error) {
	u, err := url.Parse(serverURL)
	switch {
	case client == nil:
		return nil, fmt.Errorf("%w: kubestore: the client is nil", guard.ErrInvalid)
	case err != nil, u.Scheme != "https" && u.Scheme != "http", u.Hostname() == "", strings.ContainsAny(serverURL, "@?#"):
		return nil, fmt.Errorf("%w: kubestore: want a URL such as https://host:6443, without credentials or parameters", guard.ErrInvalid)
	case !namespaceName.MatchString(namespace):
		return nil, fmt.Errorf("%w: kubestore: a namespace has 1 to 63 lower-case letters, digits and inner hyphens", guard.ErrInvalid)
	}
	server := strings.TrimRight(serverURL, "/")
	l := &leases{connections: newConnections(client, server), server: server, namespace: namespace}
	store, err := casstore.New(l, casstore.Keys(leaseName))
	return &Store{store, l}, err
}

// InCluster returns a Store that uses the service account of its pod. An empty namespace means the
// pod's own. The token is read again for each request, since the kubelet rotates it. The CA
// certificate is read once, so a new one needs a restart.
func InCluster(namespace string) (*Store, error) {
	pod, err := kubeclient.InPod(kubeclient.ServiceAccount)
	if err != nil {
		return nil, fmt.Errorf("%w: kubestore: %w", guard.ErrInvalid, err)
	}
	return New(pod.Client, pod.URL, cmp.Or(namespace, pod.Namespace))
}

// Close gives a running clean-up of idle Leases a second to finish, and ends all watches. Close the
// Guard first, since it releases its locks.
func (s *Store) Close() error {
	defer s.leases.connections.end()
	return s.locks.Close()
}

// Address implements [guard.Checker].
func (s *Store) Address() string { return s.leases.server }

// CommandTarget tells package lockpage the kind of store. It returns no URL, which depends on where
// the command runs.
func (*Store) CommandTarget() (kind string, urls, flags []string) { return "Kubernetes", nil, nil }

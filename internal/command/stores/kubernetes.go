package stores

import (
	"errors"
	"strings"

	"github.com/holdfast-go/holdfast/guard/kubestore"
	"github.com/holdfast-go/holdfast/internal/kubeclient"
)

// inCluster is a word, so that an unset variable for the host cannot select the pod's own cluster.
const inCluster = "in-cluster:443"

func openKubernetes(c Config, addresses []Address) (_ *Store, err error) {
	var store *kubestore.Store
	a := addresses[0]
	namespace, plain := strings.Trim(a.Path, "/"), a.Query.Encode() == "tls=false"
	switch secrets := a.Password != "" || a.TLS != nil; {
	case a.Query.Has("tls") && a.Query.Get("tls") != "false":
		return nil, errors.New("a Kubernetes URL uses TLS and verifies the server by default: leave out the parameter tls")
	case len(a.Hosts) != 1 || a.User != "" || len(a.Query) > 0 && !plain:
		return nil, errors.New("a Kubernetes URL has one host, no user, and no parameter but tls=false; a token belongs in --password-file")
	case a.Hosts[0] == inCluster && (secrets || plain):
		return nil, errors.New("in-cluster uses the pod's own token and CA; to use others, name the host")
	case a.Hosts[0] == inCluster:
		store, err = kubestore.InCluster(namespace)
	case namespace == "":
		return nil, errors.New("the URL names no namespace: add /NAME after the host")
	case plain && secrets:
		return nil, errors.New("a token or certificate needs TLS: leave out tls=false")
	case plain:
		store, err = kubestore.New(kubeclient.New(nil, nil), "http://"+a.Hosts[0], namespace)
	default:
		store, err = kubestore.New(kubeclient.New(a.TLS, tokenSource(a.Password, c.Files.Password)), "https://"+a.Hosts[0], namespace)
	}
	if err != nil {
		return nil, err
	}
	return &Store{Locks: store, Exclusive: true, Close: func() { _ = store.Close() }}, nil
}

// tokenSource reads the file again for each request, unless it is a pipe or has gone.
func tokenSource(first, path string) func() (string, error) {
	if first == "" {
		return nil
	}
	token := &Password{path: path, text: first}
	return func() (string, error) { return token.reload(), nil }
}

package lottery

import (
	"context"
	"testing"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/kubestore"
	"github.com/holdfast-go/holdfast/internal/lab/faults/tb"
	"github.com/holdfast-go/holdfast/internal/testenv/kubeserver"
)

// apiServer serves all plays of a process, one after the other.
type apiServer struct{ *kubeserver.Server }

func startKubernetes(t *testing.T) apiServer { return apiServer{kubeserver.Use(t)} }

// begin gives a play its own namespace, which no late request of an earlier play can reach.
func (s apiServer) begin(t *tb.T, _ *Play) ground {
	namespace, err := s.NewNamespace()
	if err != nil {
		t.Fatal(err)
	}
	return &kubernetes{remote{tb: t, faults: faultsOf(s)}, s, namespace}
}

// kubernetes is the ground of one play.
type kubernetes struct {
	remote

	server    apiServer
	namespace string
}

func (k *kubernetes) open(int, Settings) (guard.Store, func(context.Context), error) {
	store, err := kubestore.New(k.server.Client(k.server.Token), "https://"+k.link(k.server.Addr()), k.namespace)
	if err != nil {
		return nil, nil, err
	}
	k.tb.Cleanup(func() { _ = store.Close() })
	return k.opened(store)
}

package zkstore_test

import (
	"flag"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/casstore"
	"github.com/holdfast-go/holdfast/guard/guardtest"
	"github.com/holdfast-go/holdfast/guard/zkstore"
	"github.com/holdfast-go/holdfast/internal/testenv/zookeeper"
)

var ensemble = flag.Bool("ensemble", false, "also run the tests that need three servers, as make release does")

// testBackend runs the backend suite, the contract, the verbs and the fleet. Clients take the addresses in turn.
func testBackend(t *testing.T, addresses ...string) {
	root := newRoot(t, connect(t, addresses...), open)
	var clients atomic.Int64
	var firstVerb sync.Once
	guardtest.Backend(t, guardtest.BackendConfig{
		New: func(t *testing.T) casstore.Backend {
			backend := zkstore.NewBackend(connect(t, addresses[int(clients.Add(1))%len(addresses)]), root, open)
			if strings.Contains(t.Name(), "/verbs/") {
				firstVerb.Do(func() {
					items, _, err := backend.List(t.Context(), "")
					require.NoError(t, err)
					assert.Empty(t, items, "each store of the verbs would sweep the items that earlier tests have left")
				})
			}
			return backend
		},
		Skew: zkstore.DefaultSkew, Late: 2 * time.Second,
	})
}

func TestBackend(t *testing.T) { testBackend(t, sharedServer(t)) }

func useEnsemble(t *testing.T) (e zookeeper.Ensemble, addresses []string) {
	if !*ensemble {
		t.Skip("make release runs this test, with -ensemble")
	}
	e = zookeeper.UseEnsemble(t)
	for _, s := range e {
		addresses = append(addresses, s.Addr())
	}
	return e, addresses
}

func TestBackendOnAnEnsemble(t *testing.T) {
	_, addresses := useEnsemble(t)
	testBackend(t, addresses...)
}

package kubestore_test

import (
	"testing"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/guardtest"
)

func (c cluster) join(t *testing.T) guard.Store {
	c.T = t
	return c.store()
}

// config runs only a few cases at once. On a busy machine more of them slow the server so much that
// their leases of a second or two cannot be renewed.
func (c cluster) config(atOnce int) guardtest.Config {
	running := make(chan struct{}, atOnce)
	return guardtest.Config{
		New: func(t *testing.T) guard.Store {
			running <- struct{}{}
			t.Cleanup(func() { <-running })
			return c.join(t)
		},
		Join:    func(t *testing.T, _ guard.Store) guard.Store { return c.join(t) },
		NoQueue: true, NoPlaces: true, NoNode: true, Late: margin,
	}
}

func TestContract(t *testing.T) { guardtest.Run(t, newCluster(t).config(2)) }

func TestVerbs(t *testing.T) { guardtest.Verbs(t, newCluster(t).config(4)) }

func TestFleet(t *testing.T) { guardtest.Fleet(t, time.Second, newCluster(t).join) }

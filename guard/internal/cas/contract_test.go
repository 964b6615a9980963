package cas_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/guardtest"
)

func TestContract(t *testing.T) {
	for _, trip := range []time.Duration{0, 2 * time.Millisecond, 40 * time.Millisecond} {
		for _, posts := range []bool{true, false} {
			t.Run(fmt.Sprint(trip, " inbox ", posts), func(t *testing.T) {
				var s *server
				c := guardtest.Config{Bubble: synctest.Test, NoQueue: !posts, NoPlaces: !posts, Late: 4 * trip}
				c.Join = func(t *testing.T, _ guard.Store) guard.Store {
					if posts {
						return s.client(t, trip)
					}
					return open(t, link{server: s, trip: trip})
				}
				c.New = func(t *testing.T) guard.Store {
					s = newServer()
					return c.Join(t, nil)
				}
				guardtest.Run(t, c)
				guardtest.Verbs(t, c)
			})
		}
	}
}

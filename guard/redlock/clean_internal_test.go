package redlock

import (
	"context"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
)

const releaseTrip = 10 * time.Millisecond

// distantReleases counts releases, each of which takes a round trip.
type distantReleases struct {
	guard.Store
	down         atomic.Bool
	failed, done atomic.Int32
}

func (s *distantReleases) Release(context.Context, guard.Lease) error {
	time.Sleep(releaseTrip)
	if s.down.Load() {
		s.failed.Add(1)
		return guard.ErrUnavailable
	}
	s.done.Add(1)
	return nil
}

// With one release for each round trip, a burst over many names held up their queues for seconds.
func TestLeftoversAreReleasedTogetherOnlyWhileTheNodeAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const leftovers = 1000
		store := &distantReleases{}
		n := newNode(store, 1)
		for i := range leftovers {
			n.clean(named(strconv.Itoa(i)))
		}
		time.Sleep(3 * releaseTrip)
		synctest.Wait()
		assert.EqualValues(t, 1+2*cleanAtOnce, store.done.Load())

		store.down.Store(true)
		time.Sleep(10 * time.Second)
		assert.Less(t, int(store.failed.Load()), cleanAtOnce+20, "one batch, and then about one release a second")

		store.down.Store(false)
		time.Sleep(2 * time.Second)
		assert.EqualValues(t, leftovers, store.done.Load())
	})
}

package pgstore_test

import (
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/pgstore"
)

// answerTime is what a statement takes on a [network].
const answerTime = 10 * time.Millisecond

func loadAtOnce(t *testing.T, s *pgstore.Store, names int) {
	var all sync.WaitGroup
	for i := range names {
		all.Go(func() {
			_, err := s.Load(t.Context(), guard.Lease{Name: strconv.Itoa(i)})
			assert.NoError(t, err)
		})
	}
	all.Wait()
}

func TestReadsShareStatementsOnlyOnceAllConnectionsAreBusy(t *testing.T) {
	onNetwork(t, new(network), func(t *testing.T, s *pgstore.Store) {
		openAll(t, s, 8)
		for _, tc := range []struct{ loads, roundTrips int }{{1, 1}, {8, 1}, {9, 2}, {8 + 8*64, 2}, {8 + 8*64 + 1, 3}, {8, 1}} {
			began := time.Now()
			loadAtOnce(t, s, tc.loads)
			assert.Equal(t, tc.roundTrips, int(time.Since(began)/answerTime), "%d loads", tc.loads)
			synctest.Wait()
		}
	})
}

func TestARenewalPassesABacklogOfLoads(t *testing.T) {
	onNetwork(t, new(network), func(t *testing.T, s *pgstore.Store) {
		openAll(t, s, 8)
		lease, err := s.Acquire(t.Context(), guard.Request{Name: "leader", Owner: strings.Repeat("o", 22), TTL: time.Minute})
		require.NoError(t, err)
		var loads sync.WaitGroup
		defer loads.Wait()
		loads.Go(func() { loadAtOnce(t, s, 5000) })
		synctest.Wait()
		began := time.Now()
		_, err = s.Renew(t.Context(), lease)
		require.NoError(t, err)
		assert.LessOrEqual(t, time.Since(began), 2*answerTime)
	})
}

func TestACallWithoutADeadlineEndsAfterTenSeconds(t *testing.T) {
	for _, n := range []*network{{}, {ignoresContext: true}} {
		onNetwork(t, n, func(t *testing.T, s *pgstore.Store) {
			openAll(t, s, 1)
			n.freeze(time.Minute)
			began := time.Now()
			_, err := s.Load(t.Context(), guard.Lease{Name: "x"})
			require.ErrorIs(t, err, guard.ErrUnavailable)
			require.ErrorContains(t, err, "no answer within 10s")
			assert.Equal(t, 10*time.Second, time.Since(began))
		})
	}
}

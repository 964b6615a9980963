package mysqlstore_test

import (
	"context"
	"database/sql"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
)

// queryTime is how long a [network] takes to answer.
const queryTime = 10 * time.Millisecond

// The callers ask again after each error, as renewals do. Together they need all of the pool's connections.
func TestAfterASilenceThePoolIsFullAgainWithinTwoLoginsOfASpareDial(t *testing.T) {
	const callers, login = 60, 400 * time.Millisecond
	for silence := 500 * time.Millisecond; silence < 30*time.Second; silence += 830 * time.Millisecond {
		behindGateway(t, func(t *testing.T, g *gateway, s *mysqlstore.Store) {
			listAtOnce(t, s, 16)
			g.dropped.Store(16)
			g.login.Store(int64(time.Hour))
			ctx, stop := context.WithCancel(t.Context())
			var all sync.WaitGroup
			defer all.Wait()
			defer stop()
			for i := range callers {
				all.Go(func() {
					time.Sleep(time.Duration(i) * 7 * time.Millisecond)
					for ctx.Err() == nil {
						_ = list(ctx, s)
					}
				})
			}
			time.Sleep(silence)
			g.login.Store(int64(login))
			// Until the dead connections have timed out, 14 others have room beside them.
			time.Sleep(max(time.Second-silence, 0) + 3*time.Second + 2*login + 100*time.Millisecond)
			assert.GreaterOrEqual(t, g.dialed.Load()-16, int32(14), "after a silence of %v", silence)
			assert.LessOrEqual(t, g.atOnce.Load(), int32(32), "after a silence of %v", silence)
		})
	}
}

func TestAStatementWhoseDialHangsTakesAnotherConnection(t *testing.T) {
	behindGateway(t, func(t *testing.T, g *gateway, s *mysqlstore.Store) {
		listAtOnce(t, s, 1)
		g.login.Store(int64(time.Hour))
		began := time.Now()
		listAtOnce(t, s, 3)
		assert.Equal(t, 3*queryTime, time.Since(began))
	})
}

func TestANewStatementDoesNotRelyOnAnOlderDial(t *testing.T) {
	behindGateway(t, func(t *testing.T, g *gateway, s *mysqlstore.Store) {
		g.login.Store(int64(time.Hour))
		require.Error(t, listWithin(t, s, time.Second))
		g.login.Store(0)
		assert.NoError(t, listWithin(t, s, 2*queryTime))
	})
}

// startBacklog returns once the store has 1,600 reads, which take a hundred round trips.
func startBacklog(t *testing.T, s *mysqlstore.Store) (wait func()) {
	var backlog sync.WaitGroup
	for i := range 1600 {
		backlog.Go(func() { _, _, _ = s.Inspect(t.Context(), strconv.Itoa(i)) }) // Only the load counts.
	}
	synctest.Wait()
	return backlog.Wait
}

func TestTheReadOfAHolderPassesABacklogAndThatOfANewCallDoesNot(t *testing.T) {
	behindGateway(t, func(t *testing.T, _ *gateway, s *mysqlstore.Store) {
		listAtOnce(t, s, 16)
		defer startBacklog(t, s)()
		began := time.Now()
		request := guard.Request{Name: "held", Owner: "owner", TTL: time.Minute}

		// Each call ends after its read, since the network has no rows.
		_, err := s.Renew(t.Context(), guard.Lease{Request: request, Token: 1, Until: began.Add(time.Minute)})
		require.ErrorIs(t, err, sql.ErrNoRows)
		assert.Equal(t, 2*queryTime, time.Since(began))

		_, err = s.Acquire(t.Context(), request)
		require.ErrorIs(t, err, sql.ErrNoRows)
		assert.GreaterOrEqual(t, time.Since(began), 100*queryTime)
	})
}

func TestAWritePassesABacklogOfReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) })
		s := openConnector(t, new(freezable)) // Its round trip is a millisecond.
		require.NoError(t, acquire(t.Context(), s))
		time.Sleep(time.Second)
		began := time.Now()
		var call sync.WaitGroup
		call.Go(func() { assert.NoError(t, acquire(t.Context(), s)) })
		synctest.Wait() // Its read has been sent.
		defer startBacklog(t, s)()
		call.Wait()
		assert.Less(t, time.Since(began), 10*time.Millisecond)
	})
}

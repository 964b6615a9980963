package safesql_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/internal/safesql"
)

func TestAWriteThatHangsIsGivenUpWithinThreeSecondsOfAFailover(t *testing.T) {
	for gap := 500 * time.Millisecond; gap < 20*time.Second; gap += 700 * time.Millisecond {
		behindProxy(t, 0, func(t *testing.T, p *proxy) {
			done := p.start(p.use("first"), hangingWrite)
			time.Sleep(gap)
			p.target.Store("second")
			promoted := time.Now()
			require.ErrorIs(t, <-done, safesql.ErrFormerPrimary)
			assert.LessOrEqual(t, time.Since(promoted), 3*time.Second+time.Millisecond, gap)
		})
	}
}

func TestAPrimaryThatWaitsForItsReplicaGetsOneMoreConnectionAtATime(t *testing.T) {
	behindProxy(t, 0, func(t *testing.T, p *proxy) {
		const writes = 8
		var hanging []<-chan error
		for range writes {
			hanging = append(hanging, p.start(p.use("first"), hangingWrite))
		}
		for range hangingWrite.takes / time.Millisecond {
			time.Sleep(time.Millisecond)
			require.LessOrEqual(t, p.open.Load(), int32(writes+1))
		}
		for _, done := range hanging {
			require.NoError(t, <-done)
		}
		time.Sleep(time.Hour)
		assert.EqualValues(t, writes+10, p.dials.Load(), "one look in 3 s")
		assert.EqualValues(t, writes, p.open.Load())
	})
}

func TestAnAbandonedWriteCausesNoFurtherLookButIsGivenUp(t *testing.T) {
	behindProxy(t, 0, func(t *testing.T, p *proxy) {
		done := p.start(p.use("first"), statement{writes: true, takes: time.Hour, callerLeaves: 2 * time.Second})
		time.Sleep(time.Minute)
		assert.EqualValues(t, 2, p.dials.Load())
		p.use("second")
		require.ErrorIs(t, <-done, safesql.ErrFormerPrimary)
	})
}

// A semi-synchronous primary has given up on its replica, and the failover comes after that.
func TestLooksGoOnForAWhileAfterTheWriteHasReturned(t *testing.T) {
	for gap, isFound := range map[time.Duration]bool{45 * time.Second: true, 55 * time.Second: false} {
		behindProxy(t, time.Minute, func(t *testing.T, p *proxy) {
			conn := p.use("first")
			require.NoError(t, p.send(conn, statement{writes: true, takes: 10 * time.Second}))
			time.Sleep(gap)
			p.target.Store("second")
			time.Sleep(time.Hour)
			assert.Equal(t, isFound, p.send(conn, write) != nil, gap)
		})
	}
}

package lane

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const readOnly = "-READONLY You can't write against a read only replica."

// rejectingScripts is a server that stays read-only, and takes that long for a login.
func rejectingScripts(login time.Duration) behaviour {
	return func(command string) string {
		if command == "hello" {
			time.Sleep(login)
		}
		if strings.HasPrefix(command, "eval") {
			return readOnly
		}
		return ""
	}
}

// repeats sends a request as the store does, and returns how often it was allowed to repeat it.
func repeats(t *testing.T, l *lane) (count int) {
	t.Helper()
	for q := releaseScript.fresh(); ; q = q.Again(false) {
		if stuck := (<-ask(t.Context(), l, q)).err != nil; stuck {
			continue
		}
		if !q.Misrouted {
			return count
		}
		count++
		require.Less(t, count, 100)
	}
}

func TestRepeatsGoThroughThePoolOnceAndThenPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n := networkLane(t, 2*ms, 8, redis.Options{})
		n.change(rejectingScripts(0))
		assert.Equal(t, 8, repeats(t, l), "seven other connections and a new one")
		time.Sleep(2900 * ms)
		assert.Zero(t, repeats(t, l))
		time.Sleep(100 * ms)
		assert.Equal(t, 1, repeats(t, l), "the pool is empty")
	})
}

func TestAPoolThatIsRefilledGetsALongerPause(t *testing.T) {
	for idle, pause := range map[int]time.Duration{20: 5 * time.Second, 60: 10 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			l, n := networkLane(t, 2*ms, 1, redis.Options{MinIdleConns: idle, PoolSize: 80})
			n.change(rejectingScripts(0))
			assert.GreaterOrEqual(t, repeats(t, l), idle)
			time.Sleep(pause - 100*ms)
			assert.Zero(t, repeats(t, l))
			time.Sleep(100 * ms)
			assert.GreaterOrEqual(t, repeats(t, l), idle)
		})
	}
}

func TestASlowLoginIsNoPauseBetweenRepeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n := networkLane(t, 2*ms, 1, redis.Options{})
		n.change(rejectingScripts(4 * time.Second))
		assert.Equal(t, 1, repeats(t, l))
	})
}

func TestOtherRejectionsAreNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n := networkLane(t, 2*ms, 8, redis.Options{})
		n.change(func(string) string { return "-LOADING Redis is loading the dataset in memory" })
		assert.Zero(t, repeats(t, l))
	})
}

func TestTheRejectionOfAClusterIsNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n := networkLane(t, 2*ms, 1, redis.Options{})
		n.change(rejectingScripts(0))
		q := releaseScript.fresh()
		<-ask(t.Context(), l, q)
		require.True(t, l.metFormerPrimary(q))
		assert.False(t, (&lane{rdb: new(redis.ClusterClient)}).metFormerPrimary(q))
	})
}

func TestThePoolOfPipelinesCountsForRepeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := networkLane(t, 2*ms, 1, redis.Options{PipelineReadBufferSize: 32 << 10})
		var pipelines sync.WaitGroup
		for range 5 {
			pipelines.Go(func() {
				_, err := l.rdb.Pipelined(t.Context(), func(p redis.Pipeliner) error { return p.Ping(t.Context()).Err() })
				assert.NoError(t, err)
			})
		}
		pipelines.Wait()
		assert.Equal(t, 6, l.connections())
	})
}

package lane

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func requestOf(bytes int) *Request {
	q := releaseScript.fresh()
	q.Put("k")
	q.Put(strings.Repeat("x", bytes-1))
	return q
}

func TestALargeRequestIsNotRepeatedOnASlowLink(t *testing.T) {
	for title, tc := range map[string]struct {
		trip, takes time.Duration
		bytes       int
		want        error
	}{
		"a distant server":   {trip: 6 * ms, takes: 750 * ms, bytes: 60_000},
		"a near server":      {trip: nearWithin / 10, takes: 750 * ms, bytes: 60_000},
		"the smallest large": {trip: 6 * ms, takes: 300 * ms, bytes: largeFrom},
		"the largest small":  {trip: 6 * ms, takes: 300 * ms, bytes: largeFrom - 1, want: errStuck},
	} {
		t.Run(title, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, n := networkLane(t, tc.trip, 2, redis.Options{})
				n.change(slowed("evalsha", tc.takes))
				require.ErrorIs(t, (<-ask(t.Context(), l, requestOf(tc.bytes))).err, tc.want)
				idle(t, l)
			})
		})
	}
}

func TestASlowAnswerIsAwaitedOnlyIfItIsLarge(t *testing.T) {
	for size, want := range map[string]error{":60000": nil, ":100": errStuck, "-NOPERM no": errStuck} {
		synctest.Test(t, func(t *testing.T) {
			l, n := networkLane(t, 6*ms, 2, redis.Options{})
			n.change(func(command string) string {
				if command == "eval" {
					return size
				}
				return slowed("evalsha", 750*ms)(command)
			})
			q := requestOf(100)
			q.AnswerSize = "return size"
			require.ErrorIs(t, (<-ask(t.Context(), l, q.Again(false))).err, want, size)
			idle(t, l)
		})
	}
}

func TestALargeRequestOnADeadConnectionDoesNotHoldUpItsBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n := networkLane(t, 2*ms, 8, redis.Options{})
		_, err := l.rdb.Pipelined(t.Context(), func(p redis.Pipeliner) error { return p.Ping(t.Context()).Err() })
		require.NoError(t, err) // Pipelines may have a pool of their own.
		n.forget()
		_, send := (&Lanes{single: l}).Gather()
		large, small := ask(t.Context(), l, requestOf(60_000)), ask(t.Context(), l, requestOf(100))
		synctest.Wait()
		began := time.Now()
		send()

		require.ErrorIs(t, (<-small).err, errStuck)
		check := time.Since(began)
		assert.Less(t, check, 280*ms)
		require.ErrorIs(t, (<-large).err, errStuck)
		assert.Equal(t, check+maxSilence, time.Since(began))
		_, copies := insist(t, l)
		assert.Zero(t, copies, "the dead connections are closed")
		idle(t, l)
	})
}

package redisstore_test

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// heap is what is in use after a collection.
func heap() uint64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// memory is what the server's data takes.
func memory(t *testing.T, rdb *redis.Client) (bytes int64) {
	t.Helper()
	_, info, _ := strings.Cut(rdb.Info(t.Context(), "memory").Val(), "used_memory:")
	_, err := fmt.Sscan(info, &bytes)
	require.NoError(t, err)
	return bytes
}

// countKeys returns how many keys of each kind the server has at one moment.
func countKeys(t *testing.T, rdb *redis.Client) (marks, tombstones, others int) {
	t.Helper()
	keys, err := rdb.Keys(t.Context(), "*").Result()
	require.NoError(t, err)
	for _, key := range keys {
		switch {
		case strings.HasSuffix(key, "}:fence"):
			marks++
		case strings.Contains(key, "}:x:"):
			tombstones++
		default:
			others++
		}
	}
	return marks, tombstones, others
}

// Callers never give up a request on a client without deadlines, so here a busy machine excuses no tombstone.
func TestRequestsThatAreNotRepeatedLeaveNoTombstone(t *testing.T) {
	t.Parallel()
	const callers, names = 64, 30
	rdb := redistest.Start(t).Client(t, func(o *redis.Options) { o.ReadTimeout, o.WriteTimeout = -2, -2 })
	g := newGuard(t, rdb, guard.ReleaseWithin(time.Minute))
	var work sync.WaitGroup
	for caller := range callers {
		work.Go(func() {
			for i := range names {
				assert.NoError(t, guard.Do(t.Context(), g.Name(fmt.Sprint(caller), fmt.Sprint(i)), nothing))
			}
		})
	}
	work.Wait()
	marks, tombstones, others := countKeys(t, rdb)
	assert.Equal(t, callers*names, marks)
	assert.Zero(t, tombstones)
	assert.Zero(t, others)
}

// Many names once each leave nothing in the process, and in Redis only marks
// that live for a minute: a thousand new names a second take 15 MB at most.
func TestManyNamesLeaveNothingButTheirMarks(t *testing.T) {
	s := redistest.Start(t)
	rdb := s.Client(t)
	g := newGuard(t, rdb)
	held := make([]*guard.Lock, 100)
	for i := range held {
		var err error
		held[i], err = guard.Acquire(t.Context(), g.Name("held", fmt.Sprint(i)))
		require.NoError(t, err)
	}
	var slowCalls atomic.Int64 // The store may repeat a request after 25 ms, which leaves a tombstone.
	round := func(from, n int) {
		var work sync.WaitGroup
		for w := range 64 {
			work.Go(func() {
				for i := from + w; i < from+n; i += 64 {
					began := time.Now()
					if !assert.NoError(t, guard.Do(t.Context(), g.Name("once", fmt.Sprint(i)), nothing)) {
						return
					}
					if time.Since(began) >= 25*time.Millisecond {
						slowCalls.Add(1)
					}
				}
			})
		}
		work.Wait()
	}
	round(0, 2000) // buffers and connections have their size now
	before, stored := heap(), memory(t, rdb)
	round(2000, 20_000)
	after := heap()
	assert.Less(t, int64(after)-int64(before), int64(5<<20), "bytes of heap")
	assert.Less(t, (memory(t, rdb)-stored)/20_000*60_000, int64(15<<20), "bytes in Redis for the names of a minute")
	marks, tombstones, others := countKeys(t, rdb)
	assert.Equal(t, 22_000+len(held), marks)
	assert.LessOrEqual(t, int64(tombstones), slowCalls.Load())
	if tier.Long() { // A busy machine can miss this bound without any fault.
		assert.LessOrEqual(t, tombstones, 200)
	}
	assert.Equal(t, len(held), others, "the only other keys are the leases")
	for i := range 1000 {
		key := fenceKey(fmt.Sprintf("once/%d", i*20))
		left := pttl(t, rdb, key)
		assert.Positive(t, left, key)
		assert.LessOrEqual(t, left, time.Minute, key)
	}
	for _, h := range held {
		require.NoError(t, h.Context().Err())
		require.NoError(t, h.Release())
	}
}

// What contention leaves ends by itself too: queue, tombstones, hints.
func TestContentionLeavesNothingInTheProcess(t *testing.T) {
	s := redistest.Start(t)
	rdb := s.Client(t)
	a, b := newGuard(t, rdb), newGuard(t, rdb)
	round := func(from, n int) {
		var work sync.WaitGroup
		for w := range 64 {
			g := []*guard.Guard{a, b}[w%2]
			work.Go(func() {
				for i := from + w/4; i < from+n; i += 16 {
					ctx, cancel := context.WithTimeout(t.Context(), time.Duration(1+i%4)*5*time.Millisecond)
					_ = guard.Do(ctx, g.Name(fmt.Sprint(i)), func(context.Context) error { time.Sleep(time.Millisecond); return nil })
					cancel()
				}
			})
		}
		work.Wait()
	}
	round(0, 200)
	before := heap()
	round(1000, 1000)
	assert.Less(t, int64(heap())-int64(before), int64(2<<20), "bytes of heap")
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	require.NoError(t, a.Close(ctx))
	require.NoError(t, b.Close(ctx))
	for key, left := range s.Keys("") {
		if !strings.HasSuffix(key, "}:fence") && !strings.Contains(key, "}:x:") {
			assert.Fail(t, "left behind: "+key, left)
		}
	}
	eventually(t, "the channels are closed", func() bool { return len(rdb.PubSubChannels(t.Context(), "*").Val()) == 0 })
}

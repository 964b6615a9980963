//go:build unix

package redisstore_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

var placeUses = flag.Int("places.uses", 5_000, "how often the places are taken while processes are killed, in the long tier")

const (
	placesAt  = "HOLDFAST_TEST_PLACES" // address for the lock, address for the notes
	places    = 3
	placesTTL = 200 * time.Millisecond
)

// enters notes who is inside until when, and returns how many are. It reads the clock
// itself: a note that arrives late must not count leases that have ended since it was sent.
var enters = redis.NewScript(`
redis.call('ZADD', 'inside', ARGV[2], ARGV[1])
local t = redis.call('TIME')
local n = redis.call('ZCOUNT', 'inside', string.format('(%d%06d', t[1], t[2]), '+inf')
if n > tonumber(ARGV[3]) then redis.call('INCR', 'over') end
redis.call('INCR', 'uses')
return n`)

// TestPlacesProcess takes places until it is killed, and is nothing otherwise.
func TestPlacesProcess(t *testing.T) {
	var addr, notes string
	if _, err := fmt.Sscan(os.Getenv(placesAt), &addr, &notes); err != nil {
		return
	}
	book, ctx := redis.NewClient(&redis.Options{Addr: notes}), context.Background()
	store, err := redisstore.New(redis.NewClient(&redis.Options{Addr: addr}))
	require.NoError(t, err)
	g, err := guard.New(store, guard.AtMost(places), guard.TTL(placesTTL))
	require.NoError(t, err)
	var work sync.WaitGroup
	for i := range 8 {
		work.Go(func() {
			for n := 0; ; n++ {
				l, err := guard.Acquire(ctx, g.Name("x"))
				require.NoError(t, err)
				me := fmt.Sprint(os.Getpid(), i, n)
				enters.Run(ctx, book, nil, me, l.Until().UnixMicro(), places)
				book.ZRem(ctx, "inside", me)
				_ = l.Release()
			}
		})
	}
	work.Wait()
}

// Whoever dies inside gives its place back after its TTL, and never are more inside than there
// are places.
func TestNeverMoreThanPlacesThoughProcessesDie(t *testing.T) {
	t.Parallel()
	random := seeded.New()
	s, notes := redistest.Start(t), redistest.Start(t)
	book := notes.Client(t)
	begin := func() *process { return start(t, "TestPlacesProcess", placesAt+"="+s.Addr()+" "+notes.Addr()) }
	all := []*process{begin(), begin(), begin()}
	uses := func() int { n, _ := strconv.Atoi(book.Get(t.Context(), "uses").Val()); return n }
	deaths := 0
	for uses() < tier.Size(*placeUses) {
		// On a slow machine processes would otherwise die faster than their successors get to work.
		goal := uses() + 250
		eventually(t, "the permits are used", func() bool { time.Sleep(20 * time.Millisecond); return uses() >= goal })
		time.Sleep(random.Duration(2 * time.Second))
		stopped := all[random.IntN(len(all))]
		require.NoError(t, stopped.Process.Signal(syscall.SIGSTOP))
		time.Sleep(random.Duration(placesTTL / 5))
		require.NoError(t, stopped.Process.Signal(syscall.SIGCONT))
		i := random.IntN(len(all))
		require.NoError(t, all[i].Process.Kill())
		all[i] = begin()
		deaths++
	}
	t.Logf("%d uses, %d deaths", uses(), deaths)
	assert.Empty(t, book.Get(t.Context(), "over").Val(), "more than %d were inside", places)
	for _, p := range all {
		require.NoError(t, p.Process.Kill())
	}
	g := newGuard(t, s.Client(t))
	began := time.Now()
	require.NoError(t, guard.Do(t.Context(), g.Name("x"), nothing))
	assert.Less(t, time.Since(began), tier.Bound(placesTTL+3*time.Second), "all places of the dead are free, and their waiters passed over")
}

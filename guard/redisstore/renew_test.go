package redisstore_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// A short outage around a renewal is no loss.
func TestOneFailedRenewalIsNoLoss(t *testing.T) {
	t.Parallel()
	s := redistest.Shared(t)
	direct := s.Client(t)
	p := redistest.NewProxy(t, s.Addr())
	seen := &recorder{}
	g := newGuard(t, p.Client(t), guard.TTL(3*time.Second), guard.Observe(seen))
	name := g.Name(redistest.Unique(t))
	require.NoError(t, guard.Do(t.Context(), name, func(ctx context.Context) error {
		p.Refuse()
		p.Reset()
		eventually(t, "a renewal fails", func() bool { return len(seen.of(guard.RenewFailed)) > 0 })
		time.Sleep(150 * time.Millisecond)
		p.Pass()
		eventually(t, "renewed", func() bool { return len(seen.of(guard.Renewed)) > 0 })
		assert.Greater(t, pttl(t, direct, leaseKey(name.String())), 2*time.Second)
		return ctx.Err()
	}))
	assert.Empty(t, seen.of(guard.Lost))
}

// Rounds of short work, half of it cancelled: after its release a key never
// lives longer, and no renewal is sent for it.
func TestNoRenewalOutlivesItsRelease(t *testing.T) {
	t.Parallel()
	random := seeded.New()
	s := redistest.Start(t)
	rdb := s.Client(t, redistest.Unhurried)
	const ttl = 3 * time.Second
	g := newGuard(t, rdb, guard.TTL(ttl))
	var work sync.WaitGroup
	for i := range 20 {
		name := g.Name(fmt.Sprint("n", i))
		work.Go(func() {
			for j := range 25 {
				ctx, cancel := context.WithCancel(t.Context())
				if j%2 == 0 {
					time.AfterFunc(time.Duration(random.IntN(5000))*time.Microsecond, cancel)
				}
				hold := time.Duration(random.IntN(3000)) * time.Microsecond
				if j == 24 {
					hold = time.Duration(900+random.IntN(250)) * time.Millisecond // A renewal is due after a third of the TTL.
				}
				err := guard.Do(ctx, name, func(context.Context) error { time.Sleep(hold); return nil })
				cancel()
				if err != nil {
					assert.ErrorIs(t, err, context.Canceled)
					assert.NotErrorIs(t, err, guard.ErrLost)
				}
			}
		})
	}
	work.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	require.NoError(t, g.Close(ctx))
	s.ResetStats()
	nothingLeft(t, s, "n")
	time.Sleep(ttl / 2)
	assert.Zero(t, s.CommandStats()["evalsha"])
	nothingLeft(t, s, "n")
}

// A lease that vanished, or was taken, is over; its holder never writes it again.
func TestARenewalDoesNotBringALeaseBack(t *testing.T) {
	t.Parallel()
	const ttl = 1500 * time.Millisecond
	for _, tc := range []struct {
		name   string
		change func(t *testing.T, rdb *redis.Client)
		reason string
		after  string // what the key holds afterwards
	}{
		{"deleted", func(t *testing.T, rdb *redis.Client) { require.NoError(t, rdb.Del(t.Context(), leaseKey("x")).Err()) }, guard.LostGone, ""},
		{"foreign", func(t *testing.T, rdb *redis.Client) {
			require.NoError(t, rdb.Set(t.Context(), leaseKey("x"), "foreign", 0).Err())
		}, guard.LostTaken, "foreign"},
		{"flushed", func(t *testing.T, rdb *redis.Client) { require.NoError(t, rdb.FlushAll(t.Context()).Err()) }, guard.LostGone, ""},
		{"rival", func(t *testing.T, rdb *redis.Client) {
			require.NoError(t, rdb.Del(t.Context(), leaseKey("x")).Err())
			l := request("x")
			l.Owner = strings.Repeat("r", 22)
			acquire(t, newStore(t, rdb), l)
		}, guard.LostTaken, strings.Repeat("r", 22)},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := redistest.Start(t)
			rdb := s.Client(t)
			g := newGuard(t, rdb, guard.TTL(ttl))
			mine := errors.New("mine")
			err := guard.Do(t.Context(), g.Name("x"), func(ctx context.Context) error {
				tc.change(t, rdb)
				within(t, ttl*3/2, func() { <-ctx.Done() })
				assert.ErrorIs(t, context.Cause(ctx), guard.ErrLost)
				return mine
			})
			require.ErrorIs(t, err, mine)
			var lost *guard.LostError
			require.ErrorAs(t, err, &lost)
			assert.Equal(t, tc.reason, lost.Reason)
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			require.NoError(t, g.Close(ctx)) // what it does in the background is done
			got := value(t, rdb, leaseKey("x"))
			if tc.after == "" {
				assert.Empty(t, got)
				return
			}
			assert.Contains(t, got, tc.after)
			if tc.name == "foreign" {
				assert.EqualValues(t, -1, pttl(t, rdb, leaseKey("x")))
			} else {
				assert.Greater(t, pttl(t, rdb, leaseKey("x")), 15*time.Second)
			}
		})
	}
}

// While a Cluster's slot moves, a script that names two keys gets them only if both exist.
func TestTheMarkOfALongHoldDoesNotExpire(t *testing.T) {
	t.Parallel()
	rdb := redistest.Shared(t).Client(t)
	name := redistest.Unique(t)
	require.NoError(t, guard.Do(t.Context(), newGuard(t, rdb, guard.TTL(time.Second)).Name(name), func(context.Context) error {
		require.NoError(t, rdb.PExpire(t.Context(), fenceKey(name), 5*time.Second).Err()) // it was granted 55 s ago
		eventually(t, "the mark lives on", func() bool { return pttl(t, rdb, fenceKey(name)) > 50*time.Second })
		return nil
	}))
}

// overlap holds x with g, makes the lease vanish, and lets another in. It returns
// how long both were in, by the first one's context, and both tokens.
func overlap(t *testing.T, a, b *guard.Guard, vanish func()) (both time.Duration, first, second fence.Token) {
	t.Helper()
	entered := make(chan time.Time, 1)
	var told time.Time
	rival := make(chan error, 1)
	err := guard.Do(t.Context(), a.Name("x"), func(ctx context.Context) error {
		first = fence.From(ctx)
		vanish()
		go func() {
			rival <- guard.Do(t.Context(), b.Name("x"), func(ctx context.Context) error {
				second = fence.From(ctx)
				entered <- time.Now()
				return nil
			})
		}()
		<-ctx.Done()
		told = time.Now()
		return nil
	})
	require.NoError(t, <-rival)
	var lost *guard.LostError
	require.ErrorAs(t, err, &lost)
	return max(0, told.Sub(<-entered)), first, second
}

// A replica that missed the lease is promoted. The holder is told at its next
// renewal, and no later.
func TestAPromotedReplicaWithoutTheLeaseIsNoticedAtTheNextRenewal(t *testing.T) {
	t.Parallel()
	primary := redistest.Start(t)
	replica := redistest.Replica(t, primary)
	p := redistest.NewProxy(t, primary.Addr())
	a := newGuard(t, p.Client(t), guard.TTL(6*time.Second))
	require.NoError(t, guard.Do(t.Context(), a.Name("warm"), nothing))
	require.NoError(t, replica.Client(t).ReplicaOf(t.Context(), "NO", "ONE").Err()) // detached before the lease
	b := newGuard(t, replica.Client(t))
	both, _, _ := overlap(t, a, b, func() {
		p.Retarget(replica.Addr())
		p.Reset()
	})
	assert.Less(t, both, tier.Bound(4*time.Second), "a third of the TTL, and what a renewal takes")
	assert.Positive(t, both, "nobody promises that two never hold across a failover that loses writes")
}

// Memory runs short and the policy lets Redis throw keys away.
func TestAnEvictedLeaseIsNoticedAtTheNextRenewal(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t, "--maxmemory-policy", "allkeys-random")
	rdb := s.Client(t)
	a := newGuardOn(t, newStore(t, rdb, redisstore.AllowEviction()), guard.TTL(1500*time.Millisecond))
	b := newGuardOn(t, newStore(t, rdb, redisstore.AllowEviction()))
	both, first, second := overlap(t, a, b, func() {
		setting(t, rdb, "maxmemory", "2mb")
		for i := 0; value(t, rdb, leaseKey("x")) != ""; i++ {
			_ = rdb.Set(t.Context(), fmt.Sprint("filler", i), make([]byte, 10_000), 0).Err()
		}
		setting(t, rdb, "maxmemory", "0")
	})
	assert.Less(t, both, tier.Bound(time.Second))
	assert.Greater(t, second, first, "tokens still rise: the mark follows the clock")
	setting(t, rdb, "maxmemory", "1gb")
	err := newStore(t, rdb).Check(t.Context())
	require.ErrorContains(t, err, "allkeys-random")
	// A managed server denies CONFIG.
	require.NoError(t, rdb.Do(t.Context(), "ACL", "SETUSER", "default", "-config").Err())
	require.ErrorContains(t, newStore(t, rdb).Check(t.Context()), "allkeys-random")
	require.NoError(t, rdb.Do(t.Context(), "ACL", "SETUSER", "default", "+config").Err())
}

func TestAPermitIsRenewedOnAFullServer(t *testing.T) {
	t.Parallel()
	rdb := redistest.Start(t).Client(t)
	s := newStore(t, rdb)
	l := acquire(t, s, permit("x"))
	setting(t, rdb, "maxmemory", "1")
	l.TTL = time.Hour
	_, err := s.Renew(t.Context(), l)
	require.NoError(t, err)
	assert.Greater(t, refused(t, s, request("x")).RetryIn, time.Minute)
}

func TestRenewNeverShortensASharedLease(t *testing.T) {
	t.Parallel()
	s := newStore(t, redistest.Shared(t).Client(t))
	r := request(redistest.Unique(t))
	r.Places, r.TTL = 2, time.Hour
	l := acquire(t, s, r)
	l.TTL = time.Minute
	_, err := s.Renew(t.Context(), l)
	require.NoError(t, err)
	assert.Greater(t, refused(t, s, request(r.Name)).RetryIn, 50*time.Minute)
}

// The first renewal of a lease that was taken over from another process once cut the
// key's life to the TTL, while the holder went on counting on the longer time that it
// had been promised.
func TestNoRenewalEndsALeaseBeforeItsHolderExpects(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	direct := s.Client(t)
	a, b := newGuard(t, s.Client(t)), newGuard(t, s.Client(t), guard.TTL(guard.MinTTL))
	for range 5 {
		held, err := guard.Acquire(t.Context(), a.Name("x"))
		require.NoError(t, err)
		time.AfterFunc(20*time.Millisecond, func() { _ = held.Release() })
		next, err := guard.Acquire(t.Context(), b.Name("x"))
		require.NoError(t, err)
		for range 30 {
			until := next.Until()
			left := pttl(t, direct, leaseKey("x"))
			if next.Context().Err() != nil {
				break // a busy machine may take longer than the TTL
			}
			assert.GreaterOrEqual(t, left, time.Until(until))
			time.Sleep(5 * time.Millisecond)
		}
		_ = next.Release()
	}
}

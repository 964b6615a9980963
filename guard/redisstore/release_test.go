package redisstore_test

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/clienttest"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// A slow holder overruns its lease, another acquires: the first one's release
// must not let a third one in.
func TestALateReleaseDoesNotRemoveTheNextHolder(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t)
	p := redistest.NewProxy(t, s.Addr())
	// Same label, same everything: only the owner tells them apart.
	a := newGuard(t, p.Client(t), guard.TTL(200*time.Millisecond), guard.Label("pod"))
	b := newGuard(t, rdb, guard.Label("pod"))
	c := newGuard(t, rdb, guard.Label("pod"), guard.NoWait())
	var second *guard.Lock
	err := guard.Do(t.Context(), a.Name("x"), func(context.Context) error {
		p.Stall()
		var err error
		second, err = guard.Acquire(t.Context(), b.Name("x")) // waits for the end of the lease
		assert.NoError(t, err)
		return nil
	})
	require.ErrorIs(t, err, guard.ErrLost)
	before := value(t, rdb, leaseKey("x"))
	p.Pass() // what was sent arrives now
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	require.NoError(t, a.Close(ctx))
	assert.Equal(t, before[1:], value(t, rdb, leaseKey("x"))[1:])
	assert.Greater(t, pttl(t, rdb, leaseKey("x")), 25*time.Second)
	require.ErrorIs(t, guard.Do(t.Context(), c.Name("x"), unreached(t)), guard.ErrHeld)
	require.NoError(t, second.Release())
}

// The four states a key can be in, for renewal and release, over both protocols.
func TestTheVerdictTellsWhatHappened(t *testing.T) {
	t.Parallel()
	for _, protocol := range []int{2, 3} {
		rdb := redistest.Shared(t).Client(t, redistest.Unhurried, func(o *redis.Options) { o.Protocol = protocol })
		store := newStore(t, rdb)
		for _, tc := range []struct {
			state  string
			change func(t *testing.T, key string)
			reason string
		}{
			{"ours", func(*testing.T, string) {}, ""},
			{"absent", func(t *testing.T, key string) { require.NoError(t, rdb.Del(t.Context(), key).Err()) }, guard.LostGone},
			{"another's", func(t *testing.T, key string) {
				require.NoError(t, rdb.Set(t.Context(), key, "-"+newOwner()+"|5||", time.Minute).Err())
			}, guard.LostTaken},
			{"another program's", func(t *testing.T, key string) { require.NoError(t, rdb.Set(t.Context(), key, "y", time.Minute).Err()) }, guard.LostTaken},
			{"wrong type", func(t *testing.T, key string) {
				require.NoError(t, rdb.Del(t.Context(), key).Err())
				require.NoError(t, rdb.HSet(t.Context(), key, "a", "b").Err())
			}, "WRONGTYPE"},
		} {
			for _, verb := range []string{"renew", "release"} {
				t.Run(fmt.Sprintf("RESP%d %s %s", protocol, verb, tc.state), func(t *testing.T) {
					t.Parallel()
					l := acquire(t, store, request(redistest.Unique(t)))
					tc.change(t, leaseKey(l.Name))
					var err error
					if verb == "renew" {
						_, err = store.Renew(t.Context(), l)
					} else {
						err = store.Release(t.Context(), l)
					}
					switch tc.reason {
					case "":
						require.NoError(t, err)
					case "WRONGTYPE":
						require.ErrorIs(t, err, guard.ErrUnavailable)
						require.ErrorContains(t, err, tc.reason)
						require.NotErrorIs(t, err, guard.ErrLost)
					default:
						var lost *guard.LostError
						require.ErrorAs(t, err, &lost)
						require.NotErrorIs(t, err, guard.ErrHeld)
						require.NotErrorIs(t, err, guard.ErrUnavailable)
						assert.Equal(t, tc.reason, lost.Reason)
						assert.Equal(t, l.Token, lost.Token)
					}
				})
			}
		}
	}
}

func TestAHandleThatNeverLockedSaysSo(t *testing.T) {
	t.Parallel()
	_, name := blocked(t, guard.NoWait())
	held, err := guard.Acquire(t.Context(), name)
	require.ErrorIs(t, err, guard.ErrHeld)
	for _, h := range []*guard.Lock{held, nil, {}} {
		err := h.Release()
		require.ErrorIs(t, err, guard.ErrInvalid)
		assert.NotErrorIs(t, err, guard.ErrHeld)
		assert.NotErrorIs(t, err, guard.ErrLost)
		assert.Error(t, h.Extend(t.Context()))
		assert.Zero(t, h.Token())
		assert.Error(t, h.Context().Err())
	}
}

// The request times out or the client hangs up: the release must not depend on
// the caller's context.
func TestAReleaseDoesNotNeedTheCallersContext(t *testing.T) {
	t.Parallel()
	for how, end := range map[string]func(t *testing.T, cancel func()) func(context.Context) error{
		"cancel before fn returns": func(_ *testing.T, cancel func()) func(context.Context) error {
			return func(ctx context.Context) error { cancel(); <-ctx.Done(); return ctx.Err() }
		},
		"deadline ends fn": func(_ *testing.T, _ func()) func(context.Context) error { return untilDone },
		"cancel during the release": func(_ *testing.T, cancel func()) func(context.Context) error {
			return func(ctx context.Context) error { go cancel(); return context.Canceled }
		},
	} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			s := redistest.Shared(t)
			rdb := s.Client(t)
			g := newGuard(t, rdb, guard.TTL(5*time.Minute))
			name := g.Name(redistest.Unique(t))
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			err := guard.Do(ctx, name, end(t, cancel))
			require.Error(t, err)
			require.NotErrorIs(t, err, guard.ErrLost)
			assert.Empty(t, value(t, rdb, leaseKey(name.String())), "released when Do returned")
			within(t, time.Second, func() { require.NoError(t, guard.Do(t.Context(), name, nothing)) })
		})
	}
}

// The program learns the new password a moment later than the server.
func TestAReleaseOutlivesAChangeOfThePassword(t *testing.T) {
	t.Parallel()
	for name, opts := range map[string][]guard.Option{"waited for": {guard.TTL(time.Hour)}, "behind the call": {guard.TTL(time.Hour), guard.ReleaseWithin(0)}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := redistest.Start(t)
			admin := s.Client(t)
			set := func(secret string) {
				require.NoError(t, admin.Do(t.Context(), "ACL", "SETUSER", "app", "on", "resetpass", ">"+secret, "~*", "&*", "+@all").Err())
			}
			set("old")
			var known atomic.Value
			known.Store("old")
			rdb := s.Client(t, func(o *redis.Options) {
				o.CredentialsProvider = func() (string, string) { return "app", known.Load().(string) }
			})
			g := newGuard(t, rdb, opts...)
			require.NoError(t, guard.Do(t.Context(), g.Name("x"), func(context.Context) error {
				set("new")
				time.AfterFunc(100*time.Millisecond, func() { known.Store("new") })
				return admin.Do(t.Context(), "CLIENT", "KILL", "USER", "app").Err()
			}))
			eventually(t, "free", func() bool { return value(t, admin, leaseKey("x")) == "" })
		})
	}
}

// answerLoser is a hook that loses the answer to one command, and calls a function before the store can repeat it.
type answerLoser struct{ meanwhile atomic.Pointer[func()] }

func (*answerLoser) DialHook(next redis.DialHook) redis.DialHook { return next }

func (*answerLoser) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (a *answerLoser) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		meanwhile := a.meanwhile.Swap(nil)
		if meanwhile == nil {
			return next(ctx, cmd)
		}
		_ = next(ctx, redis.NewCmd(ctx, cmd.Args()...))
		(*meanwhile)()
		return io.EOF
	}
}

func TestARepeatedReleaseTellsASecondHolderFromASuccessor(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	admin, rdb, loser := s.Client(t), s.Client(t, redistest.Unhurried), &answerLoser{}
	load(t, admin)
	rdb.AddHook(loser)
	store, other := newStore(t, rdb), newStore(t, admin)
	acquireOnEmptyServer := func(t *testing.T, store guard.Store) guard.Lease {
		require.NoError(t, admin.FlushAll(t.Context()).Err())
		l, err := store.Acquire(t.Context(), clienttest.Request())
		require.NoError(t, err)
		return l
	}

	t.Run("a second holder", func(t *testing.T) {
		l := acquireOnEmptyServer(t, store)
		acquireOnEmptyServer(t, other)
		time.Sleep(time.Second) // Both work for this long.
		loser.meanwhile.Store(new(func() {}))
		var lost *guard.LostError
		require.ErrorAs(t, store.Release(t.Context(), l), &lost)
		require.Equal(t, guard.LostTaken, lost.Reason)
	})
	t.Run("a successor", func(t *testing.T) {
		l, followed := acquireOnEmptyServer(t, store), make(chan error, 1)
		loser.meanwhile.Store(new(func() {
			_, err := other.Acquire(t.Context(), clienttest.Request())
			followed <- err
		}))
		require.NoError(t, store.Release(t.Context(), l))
		require.NoError(t, <-followed)
	})
	t.Run("its own cool-down", func(t *testing.T) {
		l := acquireOnEmptyServer(t, store)
		time.Sleep(100 * time.Millisecond) // The cool-down has the age of its lease.
		l.Rest = time.Minute
		loser.meanwhile.Store(new(func() {}))
		require.NoError(t, store.Release(t.Context(), l))
	})
}

// busyPool is a hook that stands in for a connection pool and for a server without leases.
type busyPool struct {
	until  time.Time    // No connection is free before this time.
	gaveUp atomic.Int32 // This many batches have stopped waiting for one.
}

func (*busyPool) DialHook(next redis.DialHook) redis.DialHook { return next }

func (p *busyPool) ProcessHook(redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error { return p.process(ctx, []redis.Cmder{cmd}) }
}

func (p *busyPool) ProcessPipelineHook(redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return p.process
}

func (p *busyPool) process(ctx context.Context, cmds []redis.Cmder) error {
	select {
	case <-time.After(max(time.Until(p.until), time.Millisecond)):
	case <-ctx.Done():
		p.gaveUp.Add(1)
		for _, cmd := range cmds {
			cmd.SetErr(ctx.Err())
		}
		return ctx.Err()
	}
	for _, cmd := range cmds {
		cmd.(interface{ SetVal(text string) }).SetVal("N")
	}
	return nil
}

// A release that has only waited for a connection cannot have ended the lease itself.
func TestALostLeaseIsReportedAfterAWaitForThePool(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		pool, rdb := &busyPool{}, redis.NewClient(&redis.Options{Addr: "127.0.0.1:0"}) // Nothing dials the address.
		defer func() { assert.NoError(t, rdb.Close()) }()
		rdb.AddHook(pool)
		s := newStore(t, rdb)
		release := func(name string) error { return s.Release(t.Context(), guard.Lease{Request: request(name), Token: 1}) }
		require.ErrorIs(t, release("x"), guard.ErrLost) // After a prompt answer, callers send the batches.

		pool.until = time.Now().Add(100 * time.Millisecond)
		var releases sync.WaitGroup
		for i := range 64 {
			releases.Go(func() { assert.ErrorIs(t, release(fmt.Sprint("x", i)), guard.ErrLost) })
			synctest.Wait()
		}
		releases.Wait()
		assert.Positive(t, pool.gaveUp.Load())
	})
}

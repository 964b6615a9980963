package redisstore_test

import (
	"context"
	"errors"
	"os"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func TestOneCallGivesItsValueToAFleet(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	var runs atomic.Int32
	var all sync.WaitGroup
	for range 10 {
		g := newGuard(t, s.Client(t))
		for range 100 {
			all.Go(func() {
				v, err := guard.Remember(t.Context(), g.Name("rates"), time.Minute, func(context.Context) (string, error) {
					runs.Add(1)
					time.Sleep(100 * time.Millisecond)
					return "1.08", nil
				})
				assert.NoError(t, err)
				assert.Equal(t, "1.08", v)
			})
		}
	}
	all.Wait()
	assert.Equal(t, int32(1), runs.Load())
	err := guard.Do(t.Context(), newGuard(t, s.Client(t)).Name("rates").Wait(0), nothing)
	held, _ := errors.AsType[*guard.HeldError](err)
	require.NotNil(t, held, "%v", err)
	assert.Greater(t, held.RetryIn, 50*time.Second)
	left, err := s.Client(t).PTTL(t.Context(), "lock:{rates}").Result()
	require.NoError(t, err)
	assert.Greater(t, left, 50*time.Second)
}

// A Redis that starts with the append-only file turned on ignores the RDB file, so the order of the steps matters.
func TestTheManualsRestoreKeepsACoolDown(t *testing.T) {
	t.Parallel()
	manual, err := os.ReadFile("../../docs/production.md")
	require.NoError(t, err)
	steps := regexp.MustCompile("start Redis with `appendonly (\\w+)`, run `CONFIG SET (\\w+) (\\w+)`").FindStringSubmatch(string(manual))
	require.NotNil(t, steps)

	ctx, dir := t.Context(), t.TempDir()
	remind := func(s *redistest.Server) bool {
		locks, err := guard.New(newStore(t, s.Client(t)))
		require.NoError(t, err)
		ran, err := guard.OncePer(ctx, locks.Name("reminder"), time.Hour, func(context.Context) error { return nil })
		require.NoError(t, err)
		require.NoError(t, locks.Close(ctx))
		return ran
	}
	original := redistest.Start(t, "--dir", dir)
	require.True(t, remind(original))
	require.NoError(t, original.Client(t, redistest.Unhurried).Save(ctx).Err())
	original.Kill()

	restored := redistest.Start(t, "--dir", dir, "--appendonly", steps[1])
	admin := restored.Client(t, redistest.Unhurried)
	require.NoError(t, admin.ConfigSet(ctx, steps[2], steps[3]).Err())
	require.Eventually(t, func() bool {
		info := admin.InfoMap(ctx, "persistence")
		return info.Item("Persistence", "aof_rewrite_in_progress") == "0" && info.Item("Persistence", "aof_rewrite_scheduled") == "0"
	}, time.Minute, 10*time.Millisecond)
	restored.Kill()

	assert.False(t, remind(redistest.Start(t, "--dir", dir, "--appendonly", "yes")), "the reminder was sent again")
}

func TestAResentReleaseSucceedsOnlyIfItsValueIsStored(t *testing.T) {
	t.Parallel()
	server := redistest.Shared(t)
	rdb := server.Client(t)
	load(t, rdb)
	for _, want := range []error{nil, guard.ErrLost} {
		link := redistest.NewProxy(t, server.Addr())
		s := newStore(t, link.Client(t))
		l := acquire(t, s, request(redistest.Unique(t)))
		if want != nil {
			require.NoError(t, rdb.Del(t.Context(), leaseKey(l.Name)).Err())
		}
		cut := link.SwallowAndCut(call(t, "release_and_notify"))
		l.Rest, l.Value = time.Minute, "7"
		require.ErrorIs(t, s.Release(t.Context(), l), want)
		assert.Equal(t, 1, cut.Count())
	}
}

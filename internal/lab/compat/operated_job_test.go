package compat_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/lab/compat/protocol"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// firstJobs is the release that added package job.
const firstJobs version = "721cc7e"

// ownName returns the name of a request on the pair's Redis, for calls by the test itself.
func (p *pair) ownName(req protocol.Request) guard.Name {
	p.t.Helper()
	rdb := redis.NewClient(&redis.Options{Addr: p.store.address})
	p.t.Cleanup(func() { _ = rdb.Close() })
	store, err := redisstore.New(rdb)
	require.NoError(p.t, err)
	locks, err := guard.New(store)
	require.NoError(p.t, err)
	return locks.Name(req.Name...)
}

func TestNoDueTimeRunsTwiceBesideAReleaseWithAnotherSchedule(t *testing.T) {
	eachReleaseSince(t, firstJobs, noDueTimeRunsTwice)
}

func noDueTimeRunsTwice(t *testing.T, old version) {
	p := startPair(t, startRedis(t), old, current)
	req, seen, by := p.job("mixed"), map[string]bool{}, map[*replica]int{}
	req.Op = protocol.RunBriefJob
	for _, period := range []time.Duration{400 * time.Millisecond, 600 * time.Millisecond} {
		req.Period = period
		p.a.start(req)
		p.b.start(req)
	}
	for len(seen) < 20 || by[p.a] == 0 || by[p.b] == 0 {
		e := p.next()
		require.False(t, seen[e.Value], "%s has run twice", e.Value)
		seen[e.Value] = true
		by[p.calls[e.ID]]++
	}
}

// dailyFrom is due at its time, and every 24 hours before and after.
type dailyFrom time.Time

func (d dailyFrom) Next(t time.Time) time.Time {
	const day = 24 * time.Hour
	offset := time.Time(d).Sub(time.Time(d).Truncate(day))
	return t.Add(-offset).Truncate(day).Add(day + offset)
}

func TestANewScheduleDoesNotRepeatADueTimeThatAReleaseHasRun(t *testing.T) {
	eachReleaseSince(t, firstJobs, newScheduleRepeatsNothing)
}

func newScheduleRepeatsNothing(t *testing.T, old version) {
	p := startPair(t, startRedis(t), old, current)
	req := p.job("shared")
	req.Op, req.Period = protocol.RunBriefJob, 2*time.Second
	name := p.ownName(req)
	due, err := time.Parse(time.RFC3339Nano, p.a.enter(req).Value)
	require.NoError(t, err)

	var called []int64
	_, err = job.RunDue(t.Context(), name, dailyFrom(due), func(_ context.Context, due time.Time) error {
		called = append(called, due.UnixNano())
		return nil
	}, job.RequireSuccess())
	require.NoError(t, err)
	require.NotContains(t, called, due.UnixNano())
}

// The upgrade page says that the release keeps the new entries, but ends a pause.
func TestAReleaseKeepsRepeatsAndPausedDueTimesButEndsAPause(t *testing.T) {
	tier.ReleaseOnly(t, needsOldRelease)
	p := startPair(t, startRedis(t), firstJobs, current)
	req := p.job("paused")
	req.Op, req.Period = protocol.RunJob, time.Second
	ctx, name := t.Context(), p.ownName(req)
	status := func() job.Info {
		info, err := job.Status(ctx, name)
		require.NoError(t, err)
		return info
	}
	look := func() error {
		_, err := job.RunDue(ctx, name, job.Every(req.Period), func(context.Context, time.Time) error { return context.DeadlineExceeded })
		return err
	}
	require.Error(t, look())
	require.NoError(t, job.Repeat(ctx, name, time.Time{}, func(context.Context, time.Time) error { return nil }))
	require.NoError(t, job.Pause(ctx, name))
	poll(t, "a due time is recorded as paused", func() bool { return look() == nil && status().Runs[0].State == job.Paused })
	before := status().Runs
	require.True(t, slices.ContainsFunc(before, func(a job.Attempt) bool { return a.Repeat }))

	due, err := time.Parse(time.RFC3339Nano, p.a.enter(req).Value)
	require.NoError(t, err)
	require.True(t, due.After(before[0].Due), "the release has made up a paused due time")
	after := status()
	require.Equal(t, before, after.Runs[len(after.Runs)-len(before):])
	require.NotEqual(t, job.Paused, after.State)
}

package compat_test

import (
	"context"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/lab/compat/protocol"
)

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
	eachRelease(t, noDueTimeRunsTwice)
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
	eachRelease(t, newScheduleRepeatsNothing)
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

package memstore_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// faultyStore is a store with the two faults, either simulated or real.
type faultyStore interface {
	guard.Store
	guard.Inspector
	Lose(n guard.Name) error
	SetOutage(on bool)
}

// faultyRedis loses a lock by deleting its key, and has an outage by refusing connections.
type faultyRedis struct {
	*redisstore.Store
	link   *link.Link
	remove func(key string) error
}

func newFaultyRedis(t *testing.T) faultyRedis {
	server := redistest.Start(t)
	l, admin := link.Start(t, server.Addr()), server.Client(t)
	// Without Unhurried a slow release is sent again. A missing key then proves no loss, because the first
	// request may have deleted it.
	store, err := redisstore.New(redistest.ClientAt(t, l.Addr(), redistest.Unhurried))
	require.NoError(t, err)
	return faultyRedis{store, l, func(key string) error { return admin.Del(t.Context(), key).Err() }}
}

func (r faultyRedis) Lose(n guard.Name) error { return r.remove("lock:{" + n.String() + "}") }

func (r faultyRedis) SetOutage(on bool) {
	if !on {
		r.link.Pass()
		return
	}
	r.link.Refuse()
	r.link.Reset()
}

// kindOf names an error by all that a program can ask about it.
func kindOf(err error) string {
	if lost, ok := errors.AsType[*guard.LostError](err); ok {
		return "lost: " + lost.Reason
	}
	if errors.Is(err, guard.ErrUnavailable) {
		return "unavailable"
	}
	return fmt.Sprint(err)
}

// outcomeOf runs work under n, and returns the work's verdict and the kind of the call's error.
func outcomeOf(t *testing.T, n guard.Name, work func(context.Context) error) string {
	verdict := guard.Verdict("not run")
	err := guard.Do(t.Context(), n, func(ctx context.Context) error {
		err := work(ctx)
		verdict = guard.Classify(ctx, err)
		return err
	})
	return fmt.Sprintf("%s, %s", verdict, kindOf(err))
}

var errOwn = errors.New("own error")

var faultScenarios = []struct {
	name, want string
	play       func(t *testing.T, s faultyStore) string
}{
	{"work stops for a loss", "interrupted, lost: gone", func(t *testing.T, s faultyStore) string {
		n := newGuard(t, s, guard.TTL(6*time.Second)).Name("a")
		return outcomeOf(t, n, func(ctx context.Context) error {
			require.NoError(t, s.Lose(n))
			<-ctx.Done()
			return errOwn
		})
	}},
	{"work ignores a loss", "succeeded, lost: gone", func(t *testing.T, s faultyStore) string {
		n := newGuard(t, s).Name("a")
		return outcomeOf(t, n, func(context.Context) error { return s.Lose(n) })
	}},
	{"an inner lock is lost", "interrupted, own error", func(t *testing.T, s faultyStore) string {
		locks := newGuard(t, s)
		return outcomeOf(t, locks.Name("outer"), func(ctx context.Context) error {
			inner := locks.Name("inner")
			require.ErrorIs(t, guard.Do(ctx, inner, func(context.Context) error { return s.Lose(inner) }), guard.ErrLost)
			return errOwn
		})
	}},
	{"a call begins in an outage", "not run, unavailable", func(t *testing.T, s faultyStore) string {
		s.SetOutage(true)
		return outcomeOf(t, newGuard(t, s).Name("a").Wait(time.Second), nothing)
	}},
	{"an inner call meets an outage", "interrupted, own error", func(t *testing.T, s faultyStore) string {
		locks := newGuard(t, s)
		return outcomeOf(t, locks.Name("outer"), func(ctx context.Context) error {
			s.SetOutage(true)
			defer s.SetOutage(false)
			_, err := guard.Try(ctx, locks.Name("inner"), nothing)
			require.ErrorIs(t, err, guard.ErrUnavailable)
			return errOwn
		})
	}},
	{"an outage outlasts the lease", "interrupted, lost: deadline", func(t *testing.T, s faultyStore) string {
		return outcomeOf(t, newGuard(t, s, guard.TTL(2*time.Second)).Name("a"), func(ctx context.Context) error {
			s.SetOutage(true)
			<-ctx.Done()
			return errOwn
		})
	}},
	{"an outage ends before the lease", "succeeded, <nil>", func(t *testing.T, s faultyStore) string {
		return outcomeOf(t, newGuard(t, s).Name("a"), func(ctx context.Context) error {
			s.SetOutage(true)
			defer s.SetOutage(false)
			_, _, err := s.Inspect(ctx, "a")
			require.ErrorIs(t, err, guard.ErrUnavailable)
			return ctx.Err()
		})
	}},
	{"the release meets an outage", "succeeded, <nil>", func(t *testing.T, s faultyStore) string {
		return outcomeOf(t, newGuard(t, s).Name("a"), func(context.Context) error {
			s.SetOutage(true)
			return nil
		})
	}},
	{"an outage begins during a wait", "not run, unavailable", func(t *testing.T, s faultyStore) string {
		hold(t, newGuard(t, s).Name("a"))
		n, outcome := newGuard(t, s).Name("a").Wait(5*time.Second), make(chan string, 1)
		go func() { outcome <- outcomeOf(t, n, nothing) }()
		require.Eventually(t, func() bool {
			_, queue, _ := s.Inspect(t.Context(), "a")
			return len(queue) > 0
		}, time.Minute, time.Millisecond)
		s.SetOutage(true)
		defer s.SetOutage(false)
		return <-outcome
	}},
}

func TestSimulatedFaultsHaveTheVerdictsOfRealOnes(t *testing.T) {
	for _, scenario := range faultScenarios {
		t.Run(scenario.name+"/memory", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { assert.Equal(t, scenario.want, scenario.play(t, memstore.New())) })
		})
		t.Run(scenario.name+"/Redis", func(t *testing.T) {
			t.Parallel()
			assert.Equal(t, scenario.want, scenario.play(t, newFaultyRedis(t)))
		})
	}
}

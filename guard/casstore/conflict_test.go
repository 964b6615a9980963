package casstore_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/casstore"
	"github.com/holdfast-go/holdfast/retry"
)

// resender sends the next Put twice once again is set, as a client library does after a lost answer.
type resender struct {
	client
	again atomic.Bool
}

func (r *resender) Put(ctx context.Context, item casstore.Item) (string, error) {
	if r.again.Swap(false) {
		_, _ = r.client.Put(ctx, item)
	}
	return r.client.Put(ctx, item)
}

func TestAReleaseOrBreakThatWasSentTwiceSucceeds(t *testing.T) {
	for name, end := range map[string]func(*casstore.Store, guard.Lease) error{
		"release": func(s *casstore.Store, l guard.Lease) error { return s.Release(context.Background(), l) },
		"cool-down": func(s *casstore.Store, l guard.Lease) error {
			l.Rest = time.Hour
			return s.Release(context.Background(), l)
		},
		"break": func(s *casstore.Store, l guard.Lease) error { return s.Break(context.Background(), l.Name, l.Token) },
	} {
		bubble(t, func(t *testing.T, s *server) {
			b := &resender{server: s}
			store := open(t, b, casstore.Skew(skew))
			l := acquire(t, store, "report")
			b.again.Store(true)
			require.NoError(t, end(store, l), name)
			assert.ErrorIs(t, store.Release(t.Context(), l), guard.ErrLost, name)
		})
	}
}

// takeOver lets another program write the item of jobs/Report.
func takeOver(s *server, until time.Time) {
	s.locked(func() {
		item := s.items[frozenKey]
		item.Version, item.Foreign, item.Holder, item.Until = item.Version+"+", true, "other", until
		s.changeLocked(frozenKey, item)
	})
}

func TestAForeignHolderGetsTheMarginToo(t *testing.T) {
	bubble(t, func(t *testing.T, s *server) {
		store := open(t, client{server: s, ahead: skew}, casstore.Skew(skew))
		before := use(t, store, "jobs/Report")
		takeOver(s, time.Now().Add(ttl))
		held := refused(t, store, "jobs/Report")
		assert.True(t, held.Foreign)
		assert.Equal(t, "other", held.Holder)
		time.Sleep(ttl - time.Millisecond)
		_ = refused(t, store, "jobs/Report")
		time.Sleep(time.Millisecond)
		assert.Greater(t, acquire(t, store, "jobs/Report").Token, before.Token)
	})
}

// Each of these releases loses its race too, since it begins with the record of its grant.
func TestAReleaseStillReportsARealLoss(t *testing.T) {
	for name, lose := range map[string]func(*testing.T, *server, *casstore.Store, guard.Lease){
		"a break": func(t *testing.T, _ *server, rival *casstore.Store, l guard.Lease) {
			require.NoError(t, rival.Break(t.Context(), l.Name, l.Token))
		},
		"a clock that jumps": func(t *testing.T, s *server, rival *casstore.Store, l guard.Lease) {
			s.locked(func() { s.step = ttl })
			acquire(t, rival, l.Name)
		},
		"another program that has come and gone": func(_ *testing.T, s *server, _ *casstore.Store, _ guard.Lease) { takeOver(s, time.Time{}) },
		"a deletion": func(t *testing.T, s *server, rival *casstore.Store, l guard.Lease) {
			s.locked(func() { clear(s.items) })
			time.Sleep(time.Second)
			acquire(t, rival, l.Name)
		},
	} {
		bubble(t, func(t *testing.T, s *server) {
			store := open(t, client{server: s}, casstore.Skew(skew))
			l := acquire(t, store, "jobs/Report")
			lose(t, s, open(t, client{server: s}), l)
			assert.ErrorIs(t, store.Release(t.Context(), l), guard.ErrLost, name)
		})
	}
}

// stubborn takes each Put for a conflict.
type stubborn struct{ client }

func (stubborn) Put(context.Context, casstore.Item) (string, error) {
	time.Sleep(time.Millisecond)
	return "", nil
}

func TestAConflictThatNeverEndsIsAnOutageThatNamesTheKey(t *testing.T) {
	bubble(t, func(t *testing.T, s *server) {
		_, err := try(t, open(t, stubborn{client{server: s}}), "jobs/Report")
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.ErrorContains(t, err, "keeps refusing to replace the version that it returns for the key "+frozenKey)
		assert.False(t, retry.IsPermanent(err))
		assert.Equal(t, 5, s.count()["Get"])
	})
}

func TestConflictsAfterStalePeeksAreNoOutage(t *testing.T) {
	bubble(t, func(t *testing.T, s *server) {
		acquire(t, open(t, client{server: s}), "report")
		rival := open(t, replica{client{server: s}})
		for range 20 {
			_ = refused(t, rival, "report")
		}
	})
}

// Later requests overtake the first, so many writes have one version and are then refused in a row.
func TestAStallOfWritesIsNoEndlessConflict(t *testing.T) {
	bubble(t, func(t *testing.T, s *server) {
		use(t, open(t, client{server: s}), "report")
		resumes := time.Now().Add(3 * time.Second)
		store := open(t, client{server: s, before: func(method string) error {
			if time.Sleep(time.Millisecond); method == "Put" {
				time.Sleep(time.Until(resumes))
			}
			return nil
		}})
		var calls sync.WaitGroup
		for range 30 {
			calls.Go(func() {
				if _, err := try(t, store, "report"); !errors.Is(err, guard.ErrHeld) {
					assert.NoError(t, err)
				}
			})
			time.Sleep(100 * time.Millisecond)
		}
		calls.Wait()
	})
}

// lagging always peeks at one old item.
type lagging struct {
	client
	old casstore.Item
}

func (c lagging) Peek(context.Context, string) (item casstore.Item, err error) {
	err = c.do("Peek", func() { item = c.old })
	return item, err
}

// A Try that runs out of time is refused if another has held the name since it began. An older grant must not count.
func TestAStalePeekDoesNotMakeTrySkipAFreeName(t *testing.T) {
	for trip := 100 * time.Millisecond; trip < 300*time.Millisecond; trip += 10 * time.Millisecond {
		bubble(t, func(t *testing.T, s *server) {
			near := open(t, client{server: s})
			far := lagging{server: s, before: func(string) error { time.Sleep(trip); return nil }}
			use(t, near, "jobs/Report")
			s.locked(func() { far.old = s.items[frozenKey] })
			use(t, near, "jobs/Report")
			ran, err := guard.Try(t.Context(), newGuard(t, open(t, far)).Name("jobs", "Report"), nothing)
			assert.True(t, ran || err != nil, "Try has skipped the work at a round trip of %v", trip)
		})
	}
}

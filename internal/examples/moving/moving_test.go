package moving_test

import (
	"context"
	"errors"
	"math"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/examples/moving"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

const oldKey, ourKey = "order:42", "lock:{order/42}"

var (
	longLived  = oldConfig{key: oldKey, ttl: time.Minute, tries: 1}
	shortLived = oldConfig{key: oldKey, ttl: 2 * time.Second, tries: 1}
)

// middle is a replica that takes both locks. Only the requests for the old one pass through oldLink.
type middle struct {
	t         *testing.T
	peer      peer
	rdb       *redis.Client
	oldLink   *link.Link
	oldClient *redis.Client
	orders    *guard.Guard
	name      guard.Name
}

func newMiddle(t *testing.T, p peer) *middle {
	server := redistest.Start(t)
	m := &middle{t: t, peer: p, rdb: server.Client(t), oldLink: link.Start(t, server.Addr())}
	m.oldClient = redistest.ClientAt(t, m.oldLink.Addr())
	m.orders = newGuard(t, m.rdb).Class("order")
	m.name = m.orders.Name("42")
	return m
}

func forEachMiddle(t *testing.T, test func(t *testing.T, m *middle)) {
	forEachPeer(t, func(t *testing.T, p peer) {
		t.Parallel()
		test(t, newMiddle(t, p))
	})
}

func (m *middle) do(ctx context.Context, c oldConfig, work func(context.Context) error) error {
	return moving.Do(ctx, m.name, m.peer.oldLock(m.oldClient, c), work)
}

func (m *middle) exists(key string) bool { return m.rdb.Exists(m.t.Context(), key).Val() == 1 }

// occupyOldLock does what an old replica does that holds the lock.
func (m *middle) occupyOldLock() {
	require.NoError(m.t, m.rdb.Set(m.t.Context(), oldKey, "another", 0).Err())
}

func (m *middle) mustNotRun(context.Context) error {
	m.t.Error("the work ran")
	return nil
}

// untilCancelled is work that gives up after 30 s, when its test has failed.
func untilCancelled(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(30 * time.Second):
		return errors.New("the work was not cancelled")
	}
}

func TestBothLocksAreHeldDuringTheWorkAndReleasedHoweverItEnds(t *testing.T) {
	forEachMiddle(t, func(t *testing.T, m *middle) {
		errOwn := errors.New("own error")
		ctx, cancel := context.WithCancel(t.Context())
		err := m.do(ctx, longLived, func(context.Context) error {
			assert.True(t, m.exists(oldKey) && m.exists(ourKey))
			cancel()
			return errOwn
		})
		assert.Same(t, errOwn, err)
		assert.False(t, m.exists(oldKey) || m.exists(ourKey))

		assert.Panics(t, func() { _ = m.do(t.Context(), longLived, func(context.Context) error { panic("bug") }) })
		assert.False(t, m.exists(oldKey) || m.exists(ourKey))
	})
}

func TestTheOldLockIsNotRequestedBeforeOursIsHeld(t *testing.T) {
	forEachMiddle(t, func(t *testing.T, m *middle) {
		require.NoError(t, m.rdb.Set(t.Context(), ourKey, "another", 0).Err())
		m.name = m.name.Wait(0)
		assert.Error(t, m.do(t.Context(), longLived, m.mustNotRun))
		requests, _, _ := m.oldLink.Counts()
		assert.Zero(t, requests)
	})
}

func TestAnOldLockWithOurKeyIsRefusedAtOnce(t *testing.T) {
	forEachMiddle(t, func(t *testing.T, m *middle) {
		sameKey := oldConfig{key: ourKey, ttl: time.Minute, tries: 1}
		assert.ErrorIs(t, m.do(t.Context(), sameKey, m.mustNotRun), guard.ErrInvalid)

		// Such a fleet needs no middle release, because the libraries exclude each other.
		require.NoError(t, m.peer.alone(t.Context(), m.rdb, sameKey, func(ctx context.Context) error {
			assert.ErrorIs(t, guard.Do(ctx, m.name.Wait(time.Second), m.mustNotRun), guard.ErrHeld)
			return nil
		}))
		require.NoError(t, guard.Do(t.Context(), m.name, func(ctx context.Context) error {
			assert.Error(t, m.peer.alone(ctx, m.rdb, sameKey, m.mustNotRun))
			return nil
		}))

		similarKey := oldConfig{key: "lock:{42}", ttl: time.Minute, tries: 1}
		assert.NoError(t, m.do(t.Context(), similarKey, func(context.Context) error { return nil }))
	})
}

func TestAHolderOfTheOldLockIsToldFromAnOutage(t *testing.T) {
	forEachMiddle(t, func(t *testing.T, m *middle) {
		m.occupyOldLock()
		assert.ErrorIs(t, m.do(t.Context(), longLived, m.mustNotRun), guard.ErrHeld)
		assert.False(t, m.exists(ourKey))

		m.oldLink.Refuse()
		m.oldLink.Reset()
		err := m.do(t.Context(), longLived, m.mustNotRun)
		assert.ErrorIs(t, err, guard.ErrUnavailable)
		assert.NotErrorIs(t, err, guard.ErrHeld)
	})
}

func TestADeadlineEndsTheWaitForTheOldLock(t *testing.T) {
	forEachMiddle(t, func(t *testing.T, m *middle) {
		m.occupyOldLock()
		untilDeadline := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			return m.do(ctx, oldConfig{key: oldKey, ttl: time.Minute, tries: math.MaxInt}, m.mustNotRun)
		}
		err := untilDeadline()
		assert.ErrorIs(t, err, context.DeadlineExceeded)
		assert.ErrorIs(t, err, guard.ErrHeld)
		assert.NotErrorIs(t, err, guard.ErrUnavailable)

		m.oldLink.Refuse()
		m.oldLink.Reset()
		err = untilDeadline()
		assert.Error(t, err)
		assert.NotErrorIs(t, err, guard.ErrHeld)
	})
}

func TestRedislockGivesUpOnAHolderAfterItsTTL(t *testing.T) {
	m := newMiddle(t, redislockPeer)
	m.occupyOldLock()
	assert.ErrorIs(t, m.do(t.Context(), oldConfig{key: oldKey, ttl: time.Second, tries: math.MaxInt}, m.mustNotRun), guard.ErrHeld)
}

func TestCancelledWorkKeepsTheOldLockBeyondItsTTL(t *testing.T) {
	forEachMiddle(t, func(t *testing.T, m *middle) {
		ctx, cancel := context.WithCancel(t.Context())
		require.NoError(t, m.do(ctx, shortLived, func(context.Context) error {
			cancel()
			time.Sleep(shortLived.ttl * 3 / 2) // This is the work.
			assert.Error(t, m.peer.alone(t.Context(), m.rdb, shortLived, m.mustNotRun))
			return nil
		}))
	})
}

func TestWorkThatHangsBeyondMaxHoldDoesNotKeepTheOldLock(t *testing.T) {
	forEachMiddle(t, func(t *testing.T, m *middle) {
		m.name = m.name.With(guard.MaxHold(time.Second))
		err := m.do(t.Context(), shortLived, func(context.Context) error {
			assert.Eventually(t, func() bool { return !m.exists(oldKey) }, 15*time.Second, 10*time.Millisecond)
			return nil
		})
		assert.ErrorIs(t, err, guard.ErrLost)
	})
}

func TestALossOfTheOldLockInterruptsTheWork(t *testing.T) {
	losses := map[string]func(m *middle){
		"deleted": func(m *middle) { m.rdb.Del(m.t.Context(), oldKey) },
		"taken":   (*middle).occupyOldLock,
	}
	for name, lose := range losses {
		t.Run(name, func(t *testing.T) {
			forEachMiddle(t, func(t *testing.T, m *middle) {
				err := m.do(t.Context(), shortLived, func(ctx context.Context) error {
					lose(m)
					assert.ErrorIs(t, untilCancelled(ctx), guard.ErrLost)
					return errors.New("own error")
				})
				assert.Equal(t, guard.Interrupted, guard.Classify(t.Context(), err))

				// Work that ends before the next extension is not reported as done either.
				m.rdb.Del(t.Context(), oldKey)
				err = m.do(t.Context(), longLived, func(context.Context) error {
					lose(m)
					return nil
				})
				assert.ErrorIs(t, err, guard.ErrLost)
			})
		})
	}
}

func TestTheWorkIsCancelledWhenTheOldLockExpiresBehindASilentLink(t *testing.T) {
	forEachMiddle(t, func(t *testing.T, m *middle) {
		m.oldClient = redistest.ClientAt(t, m.oldLink.Addr(), func(o *redis.Options) { o.ReadTimeout = time.Minute })
		err := m.do(t.Context(), shortLived, func(ctx context.Context) error {
			m.oldLink.Stall()
			defer m.oldLink.Pass()
			assert.ErrorIs(t, untilCancelled(ctx), guard.ErrLost)
			return nil
		})
		assert.ErrorIs(t, err, guard.ErrLost)
	})
}

func TestAnUnconfirmedReleaseOfTheOldLockIsNoError(t *testing.T) {
	forEachMiddle(t, func(t *testing.T, m *middle) {
		assert.NoError(t, m.do(t.Context(), longLived, func(context.Context) error {
			m.oldLink.Refuse()
			m.oldLink.Reset()
			return nil
		}))
	})
}

func TestAHandlerExcludesTheOldReleaseAndTheMiddlewareOfTheLast(t *testing.T) {
	forEachMiddle(t, func(t *testing.T, m *middle) {
		post := func(h http.Handler) int {
			w := httptest.NewRecorder()
			h.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/pay?id=42", http.NoBody))
			return w.Code
		}
		lastOrders := newGuard(t, m.rdb).Class("order", guard.Wait(time.Second))
		lastRelease := httpguard.New(lastOrders, httpguard.Query("id"))(http.NotFoundHandler())
		middleRelease := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			err := m.do(r.Context(), longLived, func(context.Context) error {
				assert.Equal(t, http.StatusConflict, post(lastRelease))
				return nil
			})
			if err != nil {
				httpguard.Error(w, r, err)
			}
		})
		assert.Equal(t, http.StatusOK, post(middleRelease))
		m.occupyOldLock()
		assert.Equal(t, http.StatusConflict, post(middleRelease))
	})
}

func TestAJobIsNotRecordedAsDoneWhileAnOldReplicaRunsIt(t *testing.T) {
	forEachMiddle(t, func(t *testing.T, m *middle) {
		stateAfter := func(work func(context.Context) error) job.State {
			_ = job.RunNow(t.Context(), m.name, func(ctx context.Context, _ time.Time) error {
				return moving.Inside(ctx, m.name, m.peer.oldLock(m.oldClient, longLived), work)
			})
			info, err := job.Status(t.Context(), m.name)
			require.NoError(t, err)
			return info.State
		}
		assert.Equal(t, job.Succeeded, stateAfter(func(context.Context) error { return nil }))
		m.occupyOldLock()
		assert.Equal(t, job.Failed, stateAfter(m.mustNotRun))
	})
}

func TestABackgroundTaskDoesNotBorrowTheLockOfItsCaller(t *testing.T) {
	forEachMiddle(t, func(t *testing.T, m *middle) {
		var task context.Context
		require.NoError(t, m.do(t.Context(), longLived, func(ctx context.Context) error {
			task = context.WithoutCancel(ctx)
			assert.ErrorIs(t, m.do(task, longLived, m.mustNotRun), guard.ErrNested)
			return nil
		}))
		assert.ErrorIs(t, moving.Inside(task, m.name, m.peer.oldLock(m.oldClient, longLived), m.mustNotRun), guard.ErrLost)
		assert.False(t, m.exists(oldKey))
	})
}

func TestWithoutAWaitASecondReplicaSkipsTheWorkAsBefore(t *testing.T) {
	forEachMiddle(t, func(t *testing.T, m *middle) {
		other := newGuard(t, m.rdb).Name("order", "42").Wait(0)
		require.NoError(t, m.do(t.Context(), longLived, func(context.Context) error {
			assert.ErrorIs(t, moving.Do(t.Context(), other, m.peer.oldLock(m.rdb, longLived), m.mustNotRun), guard.ErrHeld)
			return nil
		}))
	})
}

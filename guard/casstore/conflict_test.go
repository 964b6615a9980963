package casstore_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/casstore"
	"github.com/holdfast-go/holdfast/retry"
)

// resender sends the next Put twice once between is set, as a client library does after a lost answer.
type resender struct {
	client
	between func()
}

func (r *resender) Put(ctx context.Context, item casstore.Item) (string, error) {
	if between := r.between; between != nil {
		r.between = nil
		_, _ = r.client.Put(ctx, item)
		between()
	}
	return r.client.Put(ctx, item)
}

func TestAReleaseThatWasSentTwiceIsNoLoss(t *testing.T) {
	for _, tc := range []struct {
		coolDown time.Duration
		rival    bool
	}{{}, {coolDown: time.Hour}, {rival: true}} {
		bubble(t, func(t *testing.T, s *server) {
			b := &resender{client: client{server: s}}
			store, rival := open(t, b, casstore.Skew(skew)), open(t, client{server: s})
			l := acquire(t, store, "report")
			l.Rest, b.between = tc.coolDown, func() {
				if tc.rival {
					acquire(t, rival, "report")
				}
			}
			require.NoError(t, store.Release(t.Context(), l), "%+v", tc)
			assert.ErrorIs(t, store.Release(t.Context(), l), guard.ErrLost)
		})
	}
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
		"a deletion": func(t *testing.T, s *server, rival *casstore.Store, l guard.Lease) {
			s.locked(func() { clear(s.items) })
			time.Sleep(time.Second)
			acquire(t, rival, l.Name)
		},
	} {
		bubble(t, func(t *testing.T, s *server) {
			store := open(t, client{server: s}, casstore.Skew(skew))
			l := acquire(t, store, "report")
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

package cas_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/cas"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// delayed returns a store whose first write arrives when deliver is called.
func delayed(t *testing.T, s *server) (store *cas.Store, deliver func()) {
	t.Helper()
	var writes atomic.Int32
	gate := make(chan struct{})
	store = open(t, posting{link{server: s, beforeWrite: func() {
		if writes.Add(1) == 1 {
			<-gate
		}
	}}})
	return store, func() { close(gate); synctest.Wait() }
}

func TestALateCreationGrantsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, r := newServer(), request("x")
		slow, deliver := delayed(t, s)
		r.TTL = 24 * time.Hour
		_, err := slow.Acquire(t.Context(), r)
		require.ErrorIs(t, err, guard.ErrUnavailable)
		between := acquire(t, s.client(t, 0), request("x"))
		time.Sleep(2 * time.Hour)
		require.NoError(t, link{server: s}.Sweep(t.Context()))
		deliver()
		assert.Greater(t, acquire(t, slow, r).Token, between.Token)
	})
}

// experienced returns a store that has changed a row, so its creations carry their grants. The next one arrives after delay.
func experienced(t *testing.T, s *server, delay time.Duration) *cas.Store {
	t.Helper()
	var next atomic.Int64
	store := open(t, posting{link{server: s, beforeWrite: func() { time.Sleep(time.Duration(next.Swap(0))) }}})
	acquire(t, store, request("first"))
	next.Store(int64(delay))
	return store
}

func TestALateCreationThatCarriesAGrantGivesNoOldToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, r := newServer(), request("x")
		slow := experienced(t, s, 3*time.Hour)
		r.TTL = 24 * time.Hour
		_, err := slow.Acquire(t.Context(), r)
		require.ErrorIs(t, err, guard.ErrUnavailable)
		between := acquire(t, s.client(t, 0), request("x"))
		time.Sleep(2 * time.Hour)
		require.NoError(t, link{server: s}.Sweep(t.Context()))
		time.Sleep(2 * time.Hour)
		assert.Greater(t, acquire(t, slow, r).Token, between.Token)
	})
}

func TestAnAbandonmentDefeatsALateCreationThatCarriesAGrant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, r := newServer(), request("x")
		slow := experienced(t, s, 20*time.Second)
		_, err := slow.Acquire(t.Context(), r)
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.False(t, storekit.IsNeverSent(err))
		require.NoError(t, slow.Release(t.Context(), guard.Lease{Request: r}))
		time.Sleep(20 * time.Second)
		acquire(t, s.client(t, 0), request("x"))
	})
}

func TestALateGrantFailsAfterItsOwnerIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, r := newServer(), request("x")
		other := s.client(t, 0)
		require.NoError(t, other.Release(t.Context(), acquire(t, other, request("x"))))
		slow, deliver := delayed(t, s)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := slow.Acquire(ctx, r)
		require.ErrorIs(t, err, context.DeadlineExceeded, "silence is no refusal")
		for range 20 {
			require.NoError(t, slow.Release(t.Context(), guard.Lease{Request: r}))
			r = request("x")
			time.Sleep(time.Millisecond)
		}
		deliver()
		acquire(t, other, r)
	})
}

func TestARenewalOvertakesALostOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		l := acquire(t, s.client(t, 0), request("x"))
		slow, deliver := delayed(t, s)
		defer deliver()
		time.Sleep(time.Second)
		go func() { _, _ = slow.Renew(t.Context(), l) }()
		synctest.Wait()
		sent := time.Now()
		_, err := slow.Renew(t.Context(), l)
		require.NoError(t, err)
		assert.Equal(t, 100*time.Millisecond, time.Since(sent))
	})
}

func TestProcessesThatTakeOneLockCleanUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		keeper := s.client(t, 0)
		l := acquire(t, keeper, request("saved"))
		_, err := keeper.Save(t.Context(), l, guard.Saved{Value: "1", Version: guard.Version{Token: l.Token}, Keep: 1000 * time.Hour})
		require.NoError(t, err)
		for i := range 10 {
			time.Sleep(2 * time.Hour)
			store := s.client(t, time.Millisecond)
			acquire(t, store, request(fmt.Sprint(i)))
			require.NoError(t, store.Close())
		}
		rows, _ := s.count()
		assert.Equal(t, 2, rows, "the saved value and the last lock")
	})
}

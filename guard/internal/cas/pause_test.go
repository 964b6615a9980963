package cas_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/cas"
)

// outnumbered is the backend of a process that can be made to lose a slow write while the inbox is full.
type outnumbered struct {
	posting
	loses    atomic.Bool
	lastNote atomic.Pointer[[]byte] // A proxy may still deliver it.
}

func (o *outnumbered) WriteOrPost(ctx context.Context, row cas.Row, data []byte, p cas.Post) (string, error) {
	if !o.loses.Swap(false) {
		return o.posting.WriteOrPost(ctx, row, data, p)
	}
	o.lastNote.Store(&p.Note)
	o.touch(row.Name)
	time.Sleep(200 * time.Millisecond)
	return "", nil
}

// addToInbox appends lines to the inbox of "x".
func (s *server) addToInbox(lines []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.rows["x"]
	r.inbox = slices.Concat(r.inbox, lines)
	s.rows["x"] = r
}

// showCrowd adds the receipts of so many other processes that a pause may have its greatest length.
func (s *server) showCrowd() {
	var receipts bytes.Buffer
	for i := range 400 {
		fmt.Fprintf(&receipts, `{"from":"%d","seq":1,"until":"2001-01-01T00:00:00Z"}`+"\n", i)
	}
	s.addToInbox(receipts.Bytes())
}

// pausing is a process in a crowd, and a rival.
type pausing struct {
	*testing.T
	*server
	backend      *outnumbered
	store, rival *cas.Store
}

// whilePausing runs test ten times, since a pause has a random length and may be over at once.
func whilePausing(t *testing.T, test func(pausing)) {
	t.Helper()
	for range 10 {
		synctest.Test(t, func(t *testing.T) {
			s := newServer()
			p := pausing{T: t, server: s, backend: &outnumbered{posting: posting{link{server: s}}}, rival: s.client(t, 0)}
			p.store = open(t, p.backend)
			giveUp(t, p.rival)
			s.showCrowd()
			test(p)
		})
	}
}

// loseAsWaiter makes a request that waits, and whose first write is lost without a note.
func (p pausing) loseAsWaiter() guard.Request {
	r := request("x")
	r.Queue = true
	p.backend.loses.Store(true)
	_, err := p.store.Acquire(p.Context(), r)
	require.ErrorIs(p, err, guard.ErrHeld)
	return r
}

func TestAPauseDoesNotKeepAWaiterFromAFreeName(t *testing.T) {
	whilePausing(t, func(p pausing) {
		l := acquire(p.T, p.rival, request("x"))
		p.backend.loses.Store(true)
		time.AfterFunc(time.Second, func() { assert.NoError(p, p.rival.Release(p.Context(), l)) })
		began := time.Now()
		require.NoError(p, guard.Do(p.Context(), lockOn(p.T, p.store), nothing))
		assert.LessOrEqual(p, time.Since(began), 1200*time.Millisecond)
	})
}

func TestAPauseDoesNotKeepAWaiterFromPassingAKilledOne(t *testing.T) {
	whilePausing(t, func(p pausing) {
		l := acquire(p.T, p.rival, request("x"))
		for range 2 {
			killed := request("x")
			killed.Queue = true
			_, err := p.rival.Acquire(p.Context(), killed)
			require.ErrorIs(p, err, guard.ErrHeld)
		}
		p.backend.loses.Store(true)
		time.AfterFunc(time.Second, func() { assert.NoError(p, p.rival.Release(p.Context(), l)) })
		began := time.Now()
		require.NoError(p, guard.Do(p.Context(), lockOn(p.T, p.store), nothing))
		assert.LessOrEqual(p, time.Since(began), 2100*time.Millisecond, "each costs a turn and a poll")
	})
}

func TestAWaiterJoinsTheQueueAfterItsPause(t *testing.T) {
	whilePausing(t, func(p pausing) {
		l := acquire(p.T, p.rival, request("x"))
		p.backend.loses.Store(true)
		name, done := lockOn(p.T, p.store), make(chan error)
		go func() { done <- guard.Do(p.Context(), name, nothing) }()
		time.Sleep(11 * time.Second)
		_, queue, err := p.rival.Inspect(p.Context(), "x")
		require.NoError(p, err)
		assert.Len(p, queue, 1)
		require.NoError(p, p.rival.Release(p.Context(), l))
		assert.NoError(p, <-done)
	})
}

// Another process has posted that it leaves the queue, so the row is being written.
func TestAPauseSkipsNoTryOfAFreeName(t *testing.T) {
	whilePausing(t, func(p pausing) {
		l := acquire(p.T, p.rival, request("x"))
		p.loseAsWaiter()
		require.NoError(p, p.rival.Release(p.Context(), l))
		p.addToInbox([]byte(`{"from":"P","seq":1,"until":"2001-01-01T00:00:00Z","calls":[{"verb":"release","owner":"gone"}]}` + "\n"))
		ran, err := guard.Try(p.Context(), lockOn(p.T, p.store), nothing)
		require.NoError(p, err)
		assert.True(p, ran)
	})
}

func TestAPausedWaiterThatHasNoPositionLeavesWithoutAWrite(t *testing.T) {
	whilePausing(t, func(p pausing) {
		acquire(p.T, p.rival, request("x"))
		r := p.loseAsWaiter()
		_, before := p.count()
		require.NoError(p, p.store.Release(p.Context(), guard.Lease{Request: r}))
		_, after := p.count()
		assert.Equal(p, before, after)
	})
}

// The waiter finds the name free and posts a claim, which arrives only after it has given up.
func TestAPausedWaiterThatLeavesVoidsItsLateClaim(t *testing.T) {
	whilePausing(t, func(p pausing) {
		var l guard.Lease
		time.AfterFunc(100*time.Millisecond, func() { l = acquire(p.T, p.rival, request("x")) })
		r := p.loseAsWaiter()
		require.NoError(p, p.store.Release(p.Context(), guard.Lease{Request: r}))
		require.NoError(p, p.rival.Release(p.Context(), l))
		p.addToInbox(*p.backend.lastNote.Load())
		acquire(p.T, p.rival, request("x"))
	})
}

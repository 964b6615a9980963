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
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// outnumbered is the backend of a process that can be made to lose a slow write while the inbox is full.
type outnumbered struct {
	posting
	losses   atomic.Int64           // This many of the next writes are lost.
	lossTime time.Duration          // Each of them takes this long.
	lastNote atomic.Pointer[[]byte] // A proxy may still deliver it.
}

func (o *outnumbered) WriteOrPost(ctx context.Context, row cas.Row, data []byte, p cas.Post) (string, error) {
	if o.losses.Add(-1) < 0 {
		return o.posting.WriteOrPost(ctx, row, data, p)
	}
	o.lastNote.Store(&p.Note)
	o.touch(row.Name)
	time.Sleep(o.lossTime)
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

// showCrowd adds the receipts of that many other processes.
func (s *server) showCrowd(processes int) {
	var receipts bytes.Buffer
	for i := range processes {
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

// whilePausing runs test in so large a crowd that a pause may have its greatest length.
func whilePausing(t *testing.T, test func(pausing)) {
	t.Helper()
	inCrowd(t, 400, 200*time.Millisecond, test)
}

// inCrowd runs test repeatedly, since a pause has a random length and may be over at once.
func inCrowd(t *testing.T, processes int, lossTime time.Duration, test func(pausing)) {
	t.Helper()
	for range tier.Size(10) {
		synctest.Test(t, func(t *testing.T) {
			s := newServer()
			backend := &outnumbered{posting: posting{link{server: s}}, lossTime: lossTime}
			p := pausing{T: t, server: s, backend: backend, rival: s.client(t, 0)}
			p.store = open(t, p.backend)
			giveUp(t, p.rival)
			s.showCrowd(processes)
			test(p)
		})
	}
}

// wait makes one request that would wait for "x", and requires a refusal.
func (p pausing) wait(store *cas.Store) guard.Request {
	r := request("x")
	r.Queue = true
	_, err := store.Acquire(p.Context(), r)
	require.ErrorIs(p, err, guard.ErrHeld)
	return r
}

// loseAsWaiter is like wait, but the first write is lost and leaves no note.
func (p pausing) loseAsWaiter() guard.Request {
	p.backend.losses.Store(1)
	return p.wait(p.store)
}

func TestASmallFleetPausesOnlyAfterALostWriteOfHalfATurn(t *testing.T) {
	for _, c := range []struct {
		lossTime time.Duration
		pauses   bool
	}{
		{lossTime: 149 * time.Millisecond, pauses: false},
		{lossTime: 150 * time.Millisecond, pauses: true},
	} {
		t.Run(c.lossTime.String(), func(t *testing.T) {
			inCrowd(t, 10, c.lossTime, func(p pausing) {
				acquire(p.T, p.rival, request("x"))
				p.loseAsWaiter()
				_, before := p.count()
				p.wait(p.store)
				_, after := p.count()
				assert.Equal(p, c.pauses, after == before, "the next waiter has sent %d writes", after-before)
			})
		})
	}
}

func TestAPauseDoesNotKeepAWaiterFromAFreeName(t *testing.T) {
	whilePausing(t, func(p pausing) {
		l := acquire(p.T, p.rival, request("x"))
		p.backend.losses.Store(1)
		time.AfterFunc(time.Second, func() { assert.NoError(p, p.rival.Release(p.Context(), l)) })
		began := time.Now()
		require.NoError(p, guard.Do(p.Context(), lockOn(p.T, p.store), nothing))
		assert.LessOrEqual(p, time.Since(began), 1200*time.Millisecond)
	})
}

func TestAPauseDoesNotKeepAWaiterFromPassingAKilledOne(t *testing.T) {
	whilePausing(t, func(p pausing) {
		l := acquire(p.T, p.rival, request("x"))
		p.wait(p.rival)
		p.wait(p.rival)
		p.backend.losses.Store(1)
		time.AfterFunc(time.Second, func() { assert.NoError(p, p.rival.Release(p.Context(), l)) })
		began := time.Now()
		require.NoError(p, guard.Do(p.Context(), lockOn(p.T, p.store), nothing))
		assert.LessOrEqual(p, time.Since(began), 2100*time.Millisecond, "each costs a turn and a poll")
	})
}

func TestAWaiterJoinsTheQueueAfterItsPause(t *testing.T) {
	whilePausing(t, func(p pausing) {
		l := acquire(p.T, p.rival, request("x"))
		p.backend.losses.Store(1)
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

// freeWhileOthersWrite makes the process pause, and leaves the name free with a note of another process.
func (p pausing) freeWhileOthersWrite() {
	l := acquire(p.T, p.rival, request("x"))
	p.loseAsWaiter()
	require.NoError(p, p.rival.Release(p.Context(), l))
	p.addToInbox([]byte(`{"from":"P","seq":1,"until":"2001-01-01T00:00:00Z","calls":[{"verb":"release","owner":"gone"}]}` + "\n"))
}

// On a saturated row a claim takes so long that the whole crowd would add its own meanwhile.
func TestAPausedWaiterDoesNotRaceForAFreeNameWhileOthersWrite(t *testing.T) {
	whilePausing(t, func(p pausing) {
		p.freeWhileOthersWrite()
		_, before := p.count()
		p.wait(p.store)
		_, after := p.count()
		assert.Equal(p, before, after)
	})
}

func TestAPauseSkipsNoTryOfAFreeName(t *testing.T) {
	whilePausing(t, func(p pausing) {
		p.freeWhileOthersWrite()
		ran, err := guard.Try(p.Context(), lockOn(p.T, p.store), nothing)
		require.NoError(p, err)
		assert.True(p, ran)
	})
}

// If it were refused afterwards, it would have to write until that note is void.
func TestATryPostsNoNoteDuringAPause(t *testing.T) {
	whilePausing(t, func(p pausing) {
		p.backend.losses.Store(2)
		acquire(p.T, p.store, request("x"))
		assert.Empty(p, *p.backend.lastNote.Load())
	})
}

// Otherwise all who are outside the queue would write whenever a position becomes free.
func TestAWaiterThatFindsTheQueueFullPauses(t *testing.T) {
	whilePausing(t, func(p pausing) {
		acquire(p.T, p.rival, request("x"))
		var last guard.Request
		for range 64 {
			last = p.wait(p.rival)
		}
		p.wait(p.store)
		require.NoError(p, p.rival.Release(p.Context(), guard.Lease{Request: last}))
		_, before := p.count()
		p.wait(p.store)
		_, after := p.count()
		assert.Equal(p, before, after)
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
		granted := make(chan guard.Lease, 1)
		time.AfterFunc(100*time.Millisecond, func() { granted <- acquire(p.T, p.rival, request("x")) })
		r := p.loseAsWaiter()
		require.NoError(p, p.store.Release(p.Context(), guard.Lease{Request: r}))
		require.NoError(p, p.rival.Release(p.Context(), <-granted))
		p.addToInbox(*p.backend.lastNote.Load())
		acquire(p.T, p.rival, request("x"))
	})
}

func TestInspectLeavesOutAWaiterThatHasPostedItsAbandonment(t *testing.T) {
	whilePausing(t, func(p pausing) {
		acquire(p.T, p.rival, request("x"))
		p.wait(p.rival)
		leaver := p.wait(p.rival)
		p.addToInbox([]byte(`{"from":"P","seq":1,"calls":[{"verb":"release","owner":"` + leaver.Owner + `"}]}` + "\n"))
		_, queue, err := p.rival.Inspect(p.Context(), "x")
		require.NoError(p, err)
		assert.Len(p, queue, 1)
	})
}

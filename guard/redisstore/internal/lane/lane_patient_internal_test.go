package lane

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Renewals that are due together are asked for together, the first one too. Other requests go with them.
func TestRequestsJoinThoseThatAWorkerWasCalledFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, server := promptLane(t, func() {})
		l.called, l.flying = true, 1 // The worker is slow to come.
		var want []redis.Cmder
		var done []<-chan outcome
		for i := range 4 {
			q := releaseScript.fresh()
			q.Patient = i < 3
			want, done = append(want, q.cmd), append(done, ask(t.Context(), l, q))
		}
		assert.Equal(t, state{queued: 4, flying: 1}, look(l), "one worker is called for all")
		l.take(nil).send(t.Context())
		for _, d := range done {
			assert.Equal(t, outcome{true, nil, 0}, <-d)
		}
		assert.Equal(t, []int{4}, server.batches)
		assert.Equal(t, want, server.sent)

		q := releaseScript.fresh()
		q.Patient = true
		assert.Equal(t, outcome{true, nil, 0}, <-ask(t.Context(), l, q), "a lone one goes too")
		idle(t, l)
	})
}

// A renewal is repeated for each closed connection of the pool. In a busy process, a wait for other
// renewals before each copy would add up to seconds.
func TestACopyOfARenewalDoesNotWaitForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := fakeLane(t, func() {})
		first := releaseScript.fresh()
		first.Patient = true
		for q, waits := range map[*Request]bool{first: true, first.Again(false): false} {
			q.done = make(chan signal, 1)
			l.mu.Lock()
			l.queue.push(q)
			l.callLocked(t.Context(), time.Now())
			assert.Equal(t, waits, l.queue.len() > 0)
			l.mu.Unlock()
			assert.Equal(t, answered, <-q.done)
			idle(t, l)
		}
	})
}

// Work ends if its renewal is late.
func TestRenewalsGoBeforeAllOthersAndInGroups(t *testing.T) {
	l, _ := fakeLane(t, func() {})
	l.flying = maxWidth
	for i := range 3 * maxGroup {
		q := releaseScript.fresh()
		q.Patient = i%2 == 0
		q.at = time.Unix(int64(i), 0)
		l.queue.push(q)
	}
	for _, want := range []struct {
		n       int
		patient bool
	}{{maxGroup, true}, {maxGroup / 2, true}, {maxBacklogBatch, false}, {maxBacklogBatch, false}, {maxBatch, false}, {maxBatch, false}} {
		batch := l.take(nil).batch
		require.Len(t, batch, want.n)
		for i, q := range batch {
			assert.Equal(t, want.patient, q.Patient)
			assert.True(t, i == 0 || batch[i-1].at.Before(q.at), "in the order in which they came")
		}
	}
}

// What a worker was called for may have been taken back.
func TestAWorkerThatIsCalledForNothingSendsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, server := fakeLane(t, func() {})
		l.called, l.flying = true, 1
		patient := releaseScript.fresh()
		patient.Patient = true
		ctx, cancel := context.WithCancel(t.Context())
		first := ask(ctx, l, patient)
		cancel()
		assert.False(t, (<-first).sent)
		l.take(nil).send(ctx)
		assert.Empty(t, server.batches)
		assert.Zero(t, look(l).flying)
		assert.Equal(t, outcome{true, nil, 0}, <-ask(t.Context(), l, releaseScript.fresh()), "the lane goes on")
		idle(t, l)
	})
}

package undo_test

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard/internal/undo"
)

// overflow adds r, and then so many other releases that the list drops r.
func (q *rig) overflow(r undo.Release) {
	q.Add(q.answeredIn("in flight", ms))
	synctest.Wait()
	q.Add(r)
	for i := range undo.MaxPending {
		q.Add(q.answeredIn(strconv.Itoa(i), ms))
	}
}

// closeWith adds r, and closes the Queue, which gives r up after the grace.
func (q *rig) closeWith(r undo.Release) {
	q.Add(r)
	q.Close()
}

// reject records that the store has rejected the releases of n leases.
func (q *rig) reject(n int, lasting time.Duration) {
	for i := range n {
		q.Answered(strconv.Itoa(i), time.Now().Add(lasting), undo.Rejected)
	}
}

func TestADroppedReleaseIsReportedWhileItsOwnerMayHaveTheName(t *testing.T) {
	for cause, drop := range map[string]func(*rig, undo.Release){"a full list": (*rig).overflow, "Close": (*rig).closeWith} {
		for _, owner := range []string{"granted", "unconfirmed"} {
			withQueue(t, func(t *testing.T, q *rig) {
				r := q.silent(owner)
				r.Granted = owner != "unconfirmed"
				drop(q, r)
				time.Sleep(lateFor + ttl - time.Nanosecond)
				assert.Equal(t, []string{owner}, q.Left(), "dropped by %s", cause)
				time.Sleep(time.Nanosecond)
				assert.Empty(t, q.Left(), "dropped by %s", cause)
			})
		}
	}
}

func TestARejectedLeaseIsReportedOnlyWhileItStands(t *testing.T) {
	withQueue(t, func(t *testing.T, q *rig) {
		q.Answered("short", time.Now().Add(time.Second), undo.Rejected)
		q.Answered("long", time.Now().Add(ttl), undo.Rejected)
		time.Sleep(time.Second)
		assert.Equal(t, []string{"long"}, q.Left())
		time.Sleep(ttl)
		assert.Empty(t, q.Left(), "having been reported does not prolong it")
	})
}

func TestARejectedReleaseIsNotRepeated(t *testing.T) {
	withQueue(t, func(t *testing.T, q *rig) {
		attempts, r := 0, q.silent("a")
		r.Send = func(context.Context) undo.Result {
			attempts++
			return undo.Rejected
		}
		q.Add(r)
		q.untilIdle()
		assert.Equal(t, 1, attempts)
		assert.Equal(t, []string{"a"}, q.Left())
	})
}

func TestManyShortLeasesHideNoLongOne(t *testing.T) {
	withQueue(t, func(t *testing.T, q *rig) {
		q.Answered("before", time.Now().Add(time.Hour), undo.Rejected)
		q.reject(10*undo.MaxPending, ttl)
		q.Answered("after", time.Now().Add(time.Hour), undo.Rejected)
		assert.GreaterOrEqual(t, len(q.Left()), undo.MaxPending)
		assert.Less(t, len(q.Left()), 2*undo.MaxPending)
		time.Sleep(ttl)
		assert.ElementsMatch(t, []string{"before", "after"}, q.Left())
	})
}

func TestAfterCloseEveryNameIsReported(t *testing.T) {
	withQueue(t, func(t *testing.T, q *rig) {
		q.Close()
		for i := range 3 * undo.MaxPending {
			q.Add(q.silent(strconv.Itoa(i)))
		}
		q.untilIdle()
		assert.Len(t, q.Left(), 3*undo.MaxPending)
	})
}

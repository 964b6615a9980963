package collapse_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard/internal/collapse"
)

const (
	ms      = time.Millisecond
	work    = 100 * ms
	timeout = 2 * time.Second
)

// queue reports calls to a History. Unless a test says otherwise, each arrives after the one before has ended.
type queue struct {
	collapse.History
	now time.Time
}

// backlogged returns a queue in which some work has finished, and one holder was cut.
func backlogged() *queue {
	q := &queue{now: time.Now()}
	q.finish(0, work)
	q.cut(1)
	return q
}

func collapsed() *queue {
	q := backlogged()
	q.cut(12)
	return q
}

func (q *queue) turn(t collapse.Turn) {
	t.Arrived, t.Left = q.now.Add(ms), timeout-t.Waited
	q.now = t.Arrived.Add(t.Waited + t.Held)
	q.AddTurn(t)
}

func (q *queue) finish(waited, held time.Duration) {
	q.turn(collapse.Turn{Waited: waited, Held: held, InTime: waited+held < timeout, Succeeded: true})
}

func (q *queue) cut(holders int) {
	for range holders {
		q.turn(collapse.Turn{Waited: timeout - 10*ms, Held: 10 * ms})
	}
}

func (q *queue) timeOut(calls int, waited time.Duration) {
	for range calls {
		q.AddTimeout(q.now.Add(ms), waited)
	}
}

func TestWhatMakesABacklogACollapse(t *testing.T) {
	for name, row := range map[string]struct {
		play func(*queue)
		want bool
	}{
		"eleven cuts":               {func(q *queue) { q.cut(11) }, false},
		"twelve cuts":               {func(q *queue) { q.cut(12) }, true},
		"eleven timeouts and a cut": {func(q *queue) { q.timeOut(11, timeout); q.cut(1) }, true},
		"timeouts alone":            {func(q *queue) { q.timeOut(100, timeout) }, false},
		"impatient calls":           {func(q *queue) { q.timeOut(100, 10*ms); q.cut(1) }, false},
		"the rest of a burst": {func(q *queue) {
			for range 100 {
				q.AddTurn(collapse.Turn{Arrived: q.now.Add(-time.Second), Waited: timeout - ms, Held: ms, Left: ms})
				q.AddTimeout(q.now.Add(-time.Second), timeout)
			}
		}, false},
		"a third of the calls is cut": {func(q *queue) {
			for range 100 {
				q.cut(1)
				q.finish(timeout-2*work, work)
				q.finish(timeout-2*work, work)
			}
		}, false},
		"half of the calls is cut": {func(q *queue) {
			for range 24 {
				q.cut(1)
				q.finish(timeout-2*work, work)
			}
		}, true},
		"work that is too slow for its deadline": {func(q *queue) {
			for range 100 {
				q.turn(collapse.Turn{Waited: timeout / 2, Held: timeout / 2})
			}
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			q := backlogged()
			row.play(q)
			assert.Equal(t, row.want, q.Collapsed())
		})
	}
}

func TestThereIsNoCollapseUntilSomeWorkHasFinishedInTime(t *testing.T) {
	q := &queue{now: time.Now()}
	q.cut(100)
	assert.False(t, q.Collapsed())
	q.finish(timeout-2*work, work)
	assert.True(t, q.Collapsed())
}

func TestWhatEndsACollapse(t *testing.T) {
	for name, row := range map[string]struct {
		play func(*queue)
		ends bool
	}{
		"a short wait": {func(q *queue) { q.finish(900*ms, work) }, true},
		"a short wait behind calls that were passed over": {func(q *queue) {
			q.AddPassOver(q.now.Add(500 * ms))
			q.finish(900*ms, work)
		}, false},
		"long waits": {func(q *queue) {
			for range 100 {
				q.finish(1100*ms, work)
			}
		}, false},
		"work that ignores its deadline": {func(q *queue) { q.finish(timeout-10*ms, work) }, true},
		"a commit after the deadline":    {func(q *queue) { q.finish(timeout-90*ms, work) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			q := collapsed()
			row.play(q)
			assert.Equal(t, row.ends, !q.Collapsed())
		})
	}
}

// needs reports whether d is the most that a call can have left and still be too late.
func (q *queue) needs(d time.Duration) bool { return q.TooLate(timeout, d) && !q.TooLate(timeout, d+1) }

func (q *queue) finishEach(holds ...time.Duration) {
	for _, held := range holds {
		q.finish(0, held)
	}
}

func (q *queue) cutWith(holders int, left time.Duration) {
	for range holders {
		q.turn(collapse.Turn{Waited: timeout - left, Held: left})
	}
}

func TestHowMuchTimeACallNeeds(t *testing.T) {
	for name, row := range map[string]struct {
		play func(*queue)
		want time.Duration
	}{
		"a quarter more than the work":    {func(*queue) {}, 125 * ms},
		"as much as the slower work":      {func(q *queue) { q.finishEach(10*ms, 400*ms, 50*ms) }, 500 * ms},
		"nothing for an outlier":          {func(q *queue) { q.finishEach(work, 10*work+1) }, 125 * ms},
		"less once the work is quicker":   {func(q *queue) { q.finishEach(slices.Repeat([]time.Duration{40 * ms}, 16)...) }, 50 * ms},
		"more once the work is slower":    {func(q *queue) { q.cutWith(8, 200*ms) }, 500 * ms},
		"nothing for calls that hang":     {func(q *queue) { q.cutWith(7, 200*ms); q.finishEach(work); q.cutWith(7, 200*ms) }, 125 * ms},
		"nothing for calls that are late": {func(q *queue) { q.cutWith(100, 90*ms) }, 125 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			q := collapsed()
			row.play(q)
			assert.True(t, q.needs(row.want))
		})
	}
}

func TestACallWithMoreThanHalfOfItsTimeIsNeverTooLate(t *testing.T) {
	q := collapsed()
	q.finishEach(1500*ms, 1500*ms)
	assert.True(t, q.TooLate(time.Second, time.Second))
	assert.False(t, q.TooLate(999*ms, time.Second))
}

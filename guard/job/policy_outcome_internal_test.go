package job

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/runs"
	"github.com/holdfast-go/holdfast/retry"
)

func TestEachEndOfAnAttemptLeavesItsPhase(t *testing.T) {
	t.Parallel()
	succeeded := outcome{verdict: guard.Succeeded, intact: true}
	failed := outcome{verdict: guard.Failed, own: errAttempt, err: errAttempt, intact: true}
	overran := outcome{verdict: guard.Failed, own: errAttempt, err: errAttempt}
	lost := outcome{verdict: guard.Interrupted, own: errAttempt, err: errAttempt}
	stopped, inner := lost, lost
	stopped.stopped = true
	inner.intact, inner.pause = true, time.Second

	retries, once := Retry(retry.Constant(time.Minute)), MaxInterruptions(1)
	for _, row := range []struct {
		name     string
		outcome  outcome
		options  []Option
		isRepeat bool // Repeat makes the attempt while a retry is pending.
		want     runs.Phase
	}{
		{name: "a success", outcome: succeeded, options: []Option{retries}, want: runs.None},
		{name: "a failure", outcome: failed, want: runs.None},
		{name: "a failure under Retry", outcome: failed, options: []Option{retries}, want: runs.RetryAt},
		{name: "MaxHold under Retry", outcome: overran, options: []Option{retries}, want: runs.None},
		{name: "a lost lock", outcome: lost, want: runs.Attempted},
		{name: "a lost lock at the limit", outcome: lost, options: []Option{retries, once}, want: runs.None},
		{name: "a stop at the limit", outcome: stopped, options: []Option{once}, want: runs.Attempted},
		{name: "a stop, at most once", outcome: stopped, options: []Option{AtMostOnce()}, want: runs.None},
		{name: "an inner call", outcome: inner, options: []Option{retries}, want: runs.RepeatAt},
		{name: "an inner call at the limit", outcome: inner, options: []Option{once}, want: runs.None},
		{name: "an inner call at the limit, under Retry", outcome: inner, options: []Option{retries, once}, want: runs.RetryAt},
		{name: "a successful Repeat", outcome: succeeded, isRepeat: true, want: runs.None},
		{name: "a failed Repeat", outcome: failed, isRepeat: true, want: runs.RetryAt},
	} {
		p, stored := hourly(t, callerRun, row.options...), servedRecord(t, runs.Failed, notBegunOpen)
		run := runs.Run{State: runs.Running, Due: noon(0), Began: noon(0), Attempt: 1}
		if row.isRepeat {
			p, stored = policy{caller: callerRepeat}, servedRecord(t, runs.Failed, retryAt(time.Minute))
			run.Manual, run.FirstDue, run.Attempt = true, run.Due, 2
		}
		open := stored.Job.Open
		ended := p.ended(p.begun(stored, open, run), open, row.outcome, noon(time.Second))
		assert.Equal(t, row.want, ended.Job.Open.Phase(), row.name)
	}
}

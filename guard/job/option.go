package job

import (
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/retry"
)

// Option changes what becomes of a run that fails, is interrupted or is late.
type Option func(*options) error

type options struct {
	atMostOnce bool
	retry      retry.Policy
	catchUp    time.Duration // 0 for no limit
	limit      int           // of interruptions; 0 for the default

	requireSuccess bool
}

// AtMostOnce does not begin a due time twice, as long as the store keeps the job's record. An interrupted
// run is recorded as dead and stays unfinished. AtMostOnce cannot be combined with [Retry] or [MaxInterruptions].
// If a very short guard.MaxHold ends while the start is being saved, the due time can be recorded as dead although
// the function was never called.
//
// If the store loses the record, [Run] records each due time that may have begun as [Unknown]. [RunDue] does
// so for the due times that it has begun under the same Guard, which remembers the last 8 for each of
// the 10,000 jobs that it used last. In these cases a due time can still begin twice:
//
//   - A process that starts after the loss, or RunDue under another Guard, cannot know what has begun.
//     A long [CatchUp] widens that risk, since RunDue then runs an older due time of a new job.
//   - A failover loses the start of a run before a standby has read it. That standby begins the due time
//     again, even if it has found the lock held, since a held lock does not prove that a run has begun.
//     The window is about a second, after which the standby reads the record.
func AtMostOnce() Option {
	return func(o *options) error { o.atMostOnce = true; return nil }
}

// MaxInterruptions gives up a due time after n interrupted attempts, so that a run which crashes its
// process is not repeated for ever. n is at least 1; the default is 3. An orderly stop, which is a
// Shutdown or Close of the Guard or the cancellation of the context passed to [Run] or [RunDue], does
// not count until the next due time has come. The option of the replica that runs an attempt applies.
func MaxInterruptions(n int) Option {
	return func(o *options) error {
		if n < 1 {
			return invalid("MaxInterruptions(%d): want at least 1, as in job.MaxInterruptions(5)", n)
		}
		o.limit = n
		return nil
	}
}

// Retry repeats a run that has failed, as [retry.Do] would. Attempts count across replicas, and the
// lock is free during the pauses. Retries end when the next due time comes. By default a failed run
// is not repeated. The policy also takes over once calls inside the run, such as a second lock on an
// unreachable store, have used up [MaxInterruptions].
//
// Only the error that the function returns decides. As under retry.Do, one that wraps guard.ErrLost is not
// retried, so return an error of your own to retry after the guard.MaxHold of an inner lock.
func Retry(policy retry.Policy) Option {
	return func(o *options) error {
		if policy == nil {
			return invalid("Retry(nil): want a policy, as in job.Retry(retry.Constant(time.Minute).Attempts(3))")
		}
		o.retry = policy
		return nil
	}
}

// CatchUp begins a run only if it is at most d late, and otherwise records it as missed. By default
// the newest due time runs however late it is. d is at least a second, since every run is a
// little late. It does not limit the repeats of a run that has begun.
func CatchUp(d time.Duration) Option {
	return func(o *options) error {
		if d < time.Second {
			return invalid("CatchUp(%v): want at least 1s, as in job.CatchUp(time.Hour)", d)
		}
		o.catchUp = d
		return nil
	}
}

// RequireSuccess makes [RunDue] return nil only if the newest due time has succeeded, on any replica,
// or the job was paused over it. It is for a scheduler that calls once for each due time, such as a Kubernetes
// CronJob. RunDue then also waits for another replica's run to end, and returns [ErrNotSucceeded] for a due
// time that was missed or that came before the job's first call. [Run] refuses this option.
//
// RequireSuccess goes by the newest due time and [Status] by the last run, so they can disagree after [RunNow], and
// for a new job that has not run yet. After a move from guard.OncePer, its last run stands for the due times before
// it, and the error names the start of that run as the due time.
func RequireSuccess() Option {
	return func(o *options) error { o.requireSuccess = true; return nil }
}

func (o *options) apply(opts []Option) error {
	for _, set := range opts {
		if set == nil {
			return invalid("an option is nil; pass one such as job.CatchUp(time.Hour)")
		}
		if err := set(o); err != nil {
			return err
		}
	}
	if o.atMostOnce && o.retry != nil {
		return invalid("Retry would begin a run twice, which AtMostOnce forbids; pass only one, as in job.AtMostOnce()")
	}
	if o.atMostOnce && o.limit != 0 {
		return invalid("MaxInterruptions limits repeats, which AtMostOnce forbids; pass only one, as in job.AtMostOnce()")
	}
	return nil
}

// invalidError is a guard.ErrInvalid with this package's prefix.
type invalidError string

func (e invalidError) Error() string { return "job: " + string(e) }
func (invalidError) Unwrap() error   { return guard.ErrInvalid }

func invalid(format string, args ...any) error { return invalidError(fmt.Sprintf(format, args...)) }

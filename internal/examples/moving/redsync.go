package moving

import (
	"context"
	"errors"
	"time"

	"github.com/go-redsync/redsync/v4"
)

// Redsync returns the old lock for a mutex. Give the mutex the name and options that it has in the old release.
// If that calls TryLock, add redsync.WithTries(1). On several servers, add redsync.WithFailFast(true), or one silent
// server delays each extension until the work is cancelled.
func Redsync(mutex *redsync.Mutex) OldLock { return redsyncLock{mutex} }

type redsyncLock struct{ mutex *redsync.Mutex }

func (l redsyncLock) Key() string { return l.mutex.Name() }

func (l redsyncLock) Lock(ctx context.Context) (time.Time, error) {
	// If ctx ends, LockContext does not say whether a holder or an outage has kept it waiting. The
	// error of one extra attempt at the start tells them apart.
	first := l.mutex.TryLockContext(ctx)
	if first == nil {
		return l.mutex.Until(), nil
	}
	err := l.mutex.LockContext(ctx)
	if err != nil && ctx.Err() != nil {
		err = first
	}
	return l.mutex.Until(), redsyncError(err)
}

func (l redsyncLock) Extend(ctx context.Context) (time.Time, error) {
	_, err := l.mutex.ExtendContext(ctx)
	return l.mutex.Until(), redsyncError(err)
}

func (l redsyncLock) Unlock(ctx context.Context) error {
	_, err := l.mutex.UnlockContext(ctx)
	return redsyncError(err)
}

// redsyncError tells a refusal from an outage. If a node has failed, the refusals of a minority prove nothing.
func redsyncError(err error) error {
	if _, nodeFailed := errors.AsType[*redsync.RedisError](err); nodeFailed {
		return err
	}
	_, byMajority := errors.AsType[*redsync.ErrTaken](err)
	_, bySome := errors.AsType[*redsync.ErrNodeTaken](err)
	if byMajority || bySome || errors.Is(err, redsync.ErrLockAlreadyExpired) {
		return errNotOwner
	}
	return err
}

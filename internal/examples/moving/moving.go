// Package moving is for the one release that holds both a holdfast lock and the lock of another
// library, so that a fleet can change libraries in rolling deploys. See docs/moving.md.
//
// Copy this file, and redsync.go or redislock.go.
package moving

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard"
)

const (
	shortestPause = 10 * time.Millisecond // between two attempts to extend the old lock
	unlockWithin  = 2 * time.Second
)

// OldLock is a lock of the other library, for one call of [Do]. Lock and Extend return the time until
// which it is certain to last.
type OldLock interface {
	Key() string
	Lock(ctx context.Context) (until time.Time, err error)
	Extend(ctx context.Context) (until time.Time, err error)
	Unlock(ctx context.Context) error
}

// errNotOwner is how an OldLock reports that Redis has answered, and the lock is not the caller's.
var errNotOwner = errors.New("this caller does not own it")

// Do is like [guard.Do], but takes old after name, and holds both while work runs. So of all replicas
// with this release, only one call at a time polls for the old lock.
//
// Each lock has its own wait. The wait for name has no limit by default, so set one that matches the
// old lock's options.
//
// Do extends the old lock, and cancels the work if either lock is lost. It returns [guard.ErrHeld],
// [guard.ErrUnavailable] and [guard.ErrLost] for the old lock too. If ctx ends during the wait for the
// old lock, the error is that of ctx. It also matches ErrHeld if that lock was found to be held, even
// if its Redis has become unreachable since.
func Do(ctx context.Context, name guard.Name, old OldLock, work func(context.Context) error) error {
	return guard.Do(ctx, name, func(ctx context.Context) error { return Inside(ctx, name, old, work) })
}

// Inside is [Do] for a function that already runs under name, such as that of a job or a leader.
func Inside(ctx context.Context, name guard.Name, old OldLock, work func(context.Context) error) (err error) {
	// Remove this check if holdfast uses another server than the old lock, or another prefix.
	if old.Key() == "lock:{"+name.String()+"}" {
		return fmt.Errorf("%w: the old lock %q has holdfast's own key, so in the same Redis it would wait for itself", guard.ErrInvalid, old.Key())
	}
	until, err := old.Lock(ctx)
	if err != nil {
		return lockError(ctx, old, err)
	}
	if !guard.Holds(ctx, name) { // The wait may have been long.
		_ = unlock(ctx, old)
		return fmt.Errorf("%w: %q is not held any more, or never was", guard.ErrLost, name)
	}

	// The lease is independent of ctx, because cancelled work needs its lock until it has returned.
	lease, endLease := context.WithCancel(context.WithoutCancel(ctx))
	ctx, cancelWork := context.WithCancelCause(ctx)
	lost := fmt.Errorf("%w: the old lock %q", guard.ErrLost, old.Key())
	lose := func() {
		endLease()
		cancelWork(lost)
	}
	var extending sync.WaitGroup
	extending.Go(func() { keepExtending(lease, name, old, until, lose) })

	defer func() { // This also runs if the work panics.
		lostDuringWork := lease.Err() != nil
		endLease()
		cancelWork(nil)
		extending.Wait()
		wasGone := errors.Is(unlock(ctx, old), errNotOwner) // After any other error the lock expires by itself.
		if lostDuringWork || wasGone {
			err = errors.Join(err, lost)
		}
	}()
	return work(ctx)
}

// lockError gives the error of old.Lock the meaning that holdfast's callers expect.
func lockError(ctx context.Context, old OldLock, err error) error {
	switch {
	case errors.Is(err, errNotOwner):
		return errors.Join(fmt.Errorf("%w: the old lock %q", guard.ErrHeld, old.Key()), ctx.Err())
	case ctx.Err() != nil:
		return fmt.Errorf("waiting for the old lock %q: %w", old.Key(), ctx.Err())
	default:
		return fmt.Errorf("%w: the old lock %q: %w", guard.ErrUnavailable, old.Key(), err)
	}
}

// keepExtending extends old until lease ends, and calls lose if old is gone or expires before that.
func keepExtending(lease context.Context, name guard.Name, old OldLock, until time.Time, lose func()) {
	expiry := time.AfterFunc(time.Until(until), lose) // It fires even while a request hangs.
	defer expiry.Stop()
	for {
		select {
		case <-lease.Done():
			return
		case <-time.After(max(time.Until(until)/3, shortestPause)):
		}
		if !guard.Holds(lease, name) { // Work that hangs beyond its MaxHold must not keep the old lock.
			continue
		}
		extended, err := old.Extend(lease)
		if errors.Is(err, errNotOwner) {
			lose()
			return
		}
		if err == nil {
			until = extended
			expiry.Reset(time.Until(until))
		}
	}
}

func unlock(ctx context.Context, old OldLock) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), unlockWithin)
	defer cancel()
	return old.Unlock(ctx)
}

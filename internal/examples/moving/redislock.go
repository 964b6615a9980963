package moving

import (
	"context"
	"errors"
	"time"

	"github.com/bsm/redislock"

	"github.com/holdfast-go/holdfast/guard"
)

// Redislock returns the old lock for the arguments that the old release passes to Obtain. opts may be nil.
func Redislock(client *redislock.Client, key string, ttl time.Duration, opts *redislock.Options) OldLock {
	l := &redislockLock{client: client, key: key, ttl: ttl}
	if opts != nil {
		l.opts = *opts
	}
	return l
}

type redislockLock struct {
	client *redislock.Client
	key    string
	ttl    time.Duration
	opts   redislock.Options
	lock   *redislock.Lock
}

func (l *redislockLock) Key() string { return l.key }

func (l *redislockLock) Lock(ctx context.Context) (time.Time, error) {
	lock, err := l.obtain(ctx)
	if err != nil {
		return time.Time{}, redislockError(err)
	}
	l.lock = lock
	until, err := l.Extend(ctx) // Obtain does not say when its last attempt began.
	if err != nil {
		_ = unlock(ctx, l) // Otherwise it expires by itself.
	}
	return until, err
}

// obtain reports a holder also if a time limit ends the wait for it. That is ctx's deadline, or else the TTL.
func (l *redislockLock) obtain(ctx context.Context) (*redislock.Lock, error) {
	opts, retries := l.opts, &noteRefusal{RetryStrategy: l.opts.RetryStrategy}
	if opts.RetryStrategy != nil {
		opts.RetryStrategy = retries
	}
	lock, err := l.client.Obtain(ctx, l.key, l.ttl, &opts)
	if retries.refused && errors.Is(err, context.DeadlineExceeded) {
		return nil, redislock.ErrNotObtained
	}
	return lock, err
}

// noteRefusal relies on Obtain asking for a pause only after a refusal.
type noteRefusal struct {
	redislock.RetryStrategy
	refused bool
}

func (n *noteRefusal) NextBackoff() time.Duration {
	n.refused = true
	return n.RetryStrategy.NextBackoff()
}

func (l *redislockLock) Extend(ctx context.Context) (time.Time, error) {
	until := guard.Until(time.Now(), l.ttl)
	return until, redislockError(l.lock.Refresh(ctx, l.ttl, nil))
}

func (l *redislockLock) Unlock(ctx context.Context) error { return redislockError(l.lock.Release(ctx)) }

func redislockError(err error) error {
	if errors.Is(err, redislock.ErrNotObtained) || errors.Is(err, redislock.ErrLockNotHeld) {
		return errNotOwner
	}
	return err
}

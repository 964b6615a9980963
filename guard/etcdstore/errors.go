package etcdstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// panicked begins the error for a panic of the client, or of an interceptor or wrapper of the user's.
const panicked = "etcdstore: the client panicked"

// silence is how long a node may take to answer before another one is asked, which then has twice the time.
const silence = 200 * time.Millisecond

// repeat calls ask until a node has answered, or none can be connected to. The client takes turns among
// the nodes. The time limit follows the moving average of the answers' times, because a distant or busy
// cluster must not get each request twice.
func repeat[T any](ctx context.Context, s *Store, ask func(context.Context) (T, error)) (T, error) {
	usual := &s.answerTime
	first := max(silence, 4*time.Duration(usual.Load()))
	for limit := first; ; limit *= 2 {
		sent := time.Now()
		one, cancel := context.WithTimeout(ctx, limit)
		var answer T
		err := storekit.Call(panicked, func() (err error) {
			answer, err = ask(one)
			return err
		})
		silent := err != nil && one.Err() != nil
		cancel()
		if err == nil {
			usual.Store((3*usual.Load() + int64(time.Since(sent))) / 4)
			return answer, nil
		}
		// The client gets a second attempt's time to reconnect.
		if down := s.disconnected(ctx); down != nil && (down.permanent || limit > first || ctx.Err() != nil) {
			return answer, down
		}
		if !silent || ctx.Err() != nil {
			return answer, err
		}
	}
}

// rights are those to one kind of keys. Each is tracked apart, so that one that works neither hides
// one that is refused nor vouches for one that was never given.
type rights struct{ read, write storekit.Access }

func (s *Store) rightFor(read clientv3.Op, writes bool) *storekit.Access {
	r := &s.locks
	if bytes.HasPrefix(read.KeyBytes(), []byte(savedPrefix)) {
		r = &s.values
	}
	if writes {
		return &r.write
	}
	return &r.read
}

// accepted notes that a transaction has succeeded. A request about a lease proves nothing: it needs no
// right to a key, and its stream may have been opened with an earlier password.
func (s *Store) accepted(right *storekit.Access) {
	s.login.Accepted()
	right.Accepted()
}

func badLogin(err error) bool {
	return errors.Is(err, rpctypes.ErrAuthFailed) || errors.Is(err, rpctypes.ErrUserEmpty)
}

func tooLarge(err error) bool {
	return errors.Is(err, rpctypes.ErrTooManyOps) || errors.Is(err, rpctypes.ErrRequestTooLarge)
}

// explain turns the error of a request that needs right into the store's error.
func (s *Store) explain(ctx context.Context, right *storekit.Access, err error) error {
	down, isDown := errors.AsType[*connectionError](err)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil && isDown:
		err = fmt.Errorf("%w: %w", context.Cause(ctx), err)
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case strings.Contains(err.Error(), "unknown service etcdserverpb."):
		return s.login.Refused(fmt.Errorf("etcdstore: the server is not etcd: %w", err))
	case badLogin(err):
		return s.login.Refused(err)
	case errors.Is(err, rpctypes.ErrPermissionDenied):
		return right.Refused(err)
	case isDown && down.permanent, tooLarge(err):
		return storekit.Permanent(err)
	}
	return fmt.Errorf("%w: %w", guard.ErrUnavailable, err)
}

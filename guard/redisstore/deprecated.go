package redisstore

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore/internal/lane"
)

// Fair returns a view of s whose leases are never passed from one call of a Guard to the next, so
// that Guards take turns in the order of their arrival. It shares its locks with s.
//
// Deprecated: Use the option [guard.Fair].
func (s *Store) Fair() guard.Store { return fair{s} }

type fair struct{ *Store }

// Acquire marks the lease itself, so that the Guard sees the mark through any layers.
func (f fair) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	r.Keep = false
	l, err := f.Store.Acquire(ctx, r)
	l.Fair = err == nil
	return l, err
}

// ClaimWindow sets how long a free lock is reserved for the first waiter before that waiter loses
// its turn. The range is 50 ms to 10 s in whole milliseconds; the default is 300 ms. Whatever the
// window, a waiter that has been silent for 2 s counts as dead. If the processes that want a lock
// have different windows, the shortest one may apply.
//
// Deprecated: Leave it out. A waiter that misses its turn keeps its position when it asks again.
func ClaimWindow(d time.Duration) Option {
	return option(func(e *engine) error {
		if d < 50*time.Millisecond || d > 10*time.Second || d%time.Millisecond != 0 {
			return fmt.Errorf("%w: ClaimWindow(%v): want 50ms to 10s in whole milliseconds", guard.ErrInvalid, d)
		}
		common := fmt.Sprintf("%sCLAIM_WINDOW_MS = %d\n", commonCode, d.Milliseconds()) // common_queue.lua declares the variable.
		e.claim = claimScripts{
			enter: lane.NewScript(false, common+lua("acquire_or_queue"), 5, 8),
			exit:  lane.NewScript(false, common+lua("release_and_notify"), 5, 5),
			force: lane.NewScript(false, common+lua("break"), 5, 3),
		}
		return nil
	})
}

// claimScripts replace the scripts that notify a waiter. They are nil without ClaimWindow.
type claimScripts struct{ enter, exit, force *lane.Script }

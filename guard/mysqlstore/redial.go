package mysqlstore

import (
	"context"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/internal/timers"
)

// redialAfter is the time between the attempts to connect while they fail.
const redialAfter = 100 * time.Millisecond

// redial limits the dials of a pool while they fail. After each pause one statement goes ahead, and those that
// have waited with it share its failure. If its dial hangs, the next one follows after another pause.
type redial struct {
	mu     sync.Mutex
	failed *failedDial // It is nil if a statement has got a connection since.
	next   time.Time   // when a statement may go ahead
}

type failedDial struct {
	began    time.Time
	err      error
	outdated chan struct{} // It is closed when a statement gets a connection, or another dial fails.
}

// await returns nil when the caller may ask for a connection, or the error of a dial that has begun since the call.
// An older error could be from before a failover. A caller that can use an idle connection goes ahead at once.
func (r *redial) await(ctx context.Context, hasIdle func() bool) error {
	for called := time.Now(); ; {
		failed := r.latest()
		switch {
		case failed == nil || hasIdle():
			return nil
		case failed.began.After(called):
			return failed.err
		}
		pause := r.takeTurn()
		if pause <= 0 {
			return nil
		}
		select {
		case <-failed.outdated:
		case <-timers.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (r *redial) latest() *failedDial {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failed
}

// takeTurn returns what is left of the pause. If that is nothing, it begins the next one.
func (r *redial) takeTurn() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	pause := time.Until(r.next)
	if pause <= 0 {
		r.next = time.Now().Add(redialAfter)
	}
	return pause
}

// fail notes the error of a dial. The pause counts from when that began.
func (r *redial) fail(began time.Time, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.replaceLocked(&failedDial{began: began, err: err, outdated: make(chan struct{})})
	if end := began.Add(redialAfter); end.After(r.next) {
		r.next = end
	}
}

// succeed notes that a statement has got a connection, and lets all statements go ahead.
func (r *redial) succeed() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.replaceLocked(nil)
}

func (r *redial) replaceLocked(failed *failedDial) {
	if r.failed != nil {
		close(r.failed.outdated)
	}
	r.failed = failed
}

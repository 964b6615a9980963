package casstore

import (
	"context"
	"errors"
	"sync"
	"time"
)

// A list that fails can be costly. One that exceeds the buffer of a ZooKeeper client breaks the connection, which
// other parts of the program may share.
const (
	firstSweepPause   = 30 * time.Second
	longestSweepPause = time.Hour
)

var errSweepPaused = errors.New("sweeps pause after a list has failed")

// sweepPause keeps sweeps from listing for a while after a list has failed.
type sweepPause struct {
	mu     sync.Mutex
	length time.Duration // of the last pause; zero once a list has worked
	until  time.Time
}

// around returns the lister for one sweep. It fails during a pause, and begins one if list fails.
func (p *sweepPause) around(list lister) lister {
	listedBefore := false
	return func(ctx context.Context, cursor string) ([]Item, string, error) {
		if p.active() {
			return nil, "", errSweepPaused
		}
		items, next, err := list(ctx, cursor)
		switch {
		case err == nil:
			listedBefore = true
			p.reset()
		case listedBefore && ctx.Err() != nil: // A long sweep has used up its time, and the next one should go on.
		default:
			p.extend()
		}
		return items, next, err
	}
}

func (p *sweepPause) active() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Now().Before(p.until)
}

// extend begins a pause that is twice as long as the last. Sweeps that fail together count once.
func (p *sweepPause) extend() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Now().Before(p.until) {
		return
	}
	p.length = min(max(2*p.length, firstSweepPause), longestSweepPause)
	p.until = time.Now().Add(p.length)
}

func (p *sweepPause) reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.length, p.until = 0, time.Time{}
}

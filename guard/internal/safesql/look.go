package safesql

import (
	"context"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// A former primary without its synchronous replica answers reads, but no commit. So does a primary whose replica is only
// down. A store with enough connections would never open another, so it has to look where a new one leads.

const (
	// hangsAfter is how long a statement may take before it is watched.
	hangsAfter = time.Second

	// lookPause is the time from the end of one look to the next.
	lookPause = 3 * time.Second
)

// watch gives a statement up if the store leaves the primary of that tenure. While somebody waits for a write, it looks for
// another primary. It goes on after ctx has ended, because lib/pq goes on waiting.
func (p *Primary) watch(ctx, tenure context.Context, s Statement, returned <-chan struct{}) {
	var turn chan<- struct{}
	if s.Writes {
		turn = p.looking
	}
	abandoned := ctx.Done()
	for {
		select {
		case turn <- struct{}{}:
			go p.keepLooking(tenure)
		case <-abandoned:
			turn, abandoned = nil, nil
		case <-returned:
			return
		case <-tenure.Done():
			if hasLeft(tenure) {
				s.GiveUp()
			}
			return
		}
	}
}

// keepLooking looks at least once, and for [Failover.LookFor]. Then it ends the turn that its caller has taken.
func (p *Primary) keepLooking(tenure context.Context) {
	defer func() { <-p.looking }()
	for until := time.Now().Add(p.failover.LookFor); ; {
		_ = p.look() // A failover may be under way, so an error says nothing.
		select {
		case <-time.After(lookPause):
		case <-p.life.Done():
		}
		if tenure.Err() != nil || !time.Now().Before(until) {
			return
		}
	}
}

// look opens a connection, asks where it leads, and closes it.
func (p *Primary) look() error {
	db, err := p.failover.Open()
	if err != nil {
		return err
	}
	defer func() { go db.Close() }() // A dead connection takes its time.
	ctx, cancel := context.WithTimeout(p.life, ConnectLimit)
	defer cancel()
	return storekit.Await(ctx, func() error {
		c, err := Conn(ctx, db)
		if err != nil {
			return err
		}
		defer c.Close()
		own, err := unwrap(c)
		if err != nil {
			return err
		}
		answer, err := p.identify(ctx, c)
		if err != nil {
			return err
		}
		if err := p.hear(own, answer); err != nil || p.failover.Examine == nil {
			return err
		}
		return p.failover.Examine(ctx, c)
	})
}

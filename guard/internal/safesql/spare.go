package safesql

import (
	"context"
	"sync"
	"time"
)

// A dial without an answer may lead to a machine that is off, or may only be slow, and no single time limit suits
// both. So a connector makes two kinds of spare dials, one of each at a time. Their errors are dropped.

const (
	// SpareDials is how many dials a database makes beyond its limit of open connections.
	SpareDials = 2

	// overdueAfter is longer than an ordinary login, also after 2 s on a host that is down. It is also how
	// long a short spare lasts, and so how soon a server is found that has come back.
	overdueAfter = 3 * time.Second

	// longLimit outlasts the two minutes or so that Linux gives a dial. A driver without a timeout tries its next host then.
	//
	// Source: tcp_syn_retries, https://man7.org/linux/man-pages/man7/tcp.7.html
	longLimit = 3 * time.Minute
)

// dialShortSpares races an overdue dial until ctx ends. Otherwise dials to a machine that is off would keep
// their places in the pool long after a failover.
//
// All overdue dials take turns. Only a spare that succeeds ends its turn early, so a server that is slow
// gets one more login in 3 s.
func (c connector) dialShortSpares(ctx context.Context, outcomes chan<- dialed) {
	for ctx.Err() == nil {
		select {
		case c.shortSpare <- struct{}{}:
		case <-ctx.Done():
			return
		}
		passTurn := sync.OnceFunc(func() { <-c.shortSpare })
		time.AfterFunc(overdueAfter, passTurn)
		turn, cancel := context.WithTimeout(ctx, overdueAfter)
		go func() {
			if spare := c.dial(turn); spare.err == nil {
				passTurn()
				offer(ctx, outcomes, spare)
			}
		}()
		<-turn.Done()
		cancel()
	}
}

// dialLongSpare follows a dial that has run out of time. Otherwise a server could never be reached if each login
// takes longer than [ConnectLimit], as behind a first host that is off. Any call of Connect can take its connection.
func (c connector) dialLongSpare(ctx context.Context) {
	select {
	case c.longSpare <- struct{}{}:
		defer func() { <-c.longSpare }()
	default:
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), longLimit)
	defer cancel()
	go func() {
		defer cancel()
		if spare := c.dial(ctx); spare.err == nil {
			defer time.AfterFunc(ConnectLimit, cancel).Stop() // A connection that nobody takes is closed.
			offer(ctx, c.late, spare)
		}
	}()
	select {
	case <-ctx.Done():
	case <-c.closed:
	}
}

package safesql

import (
	"context"
	"database/sql/driver"
	"fmt"
	"time"
)

// A dial without an answer may lead to a machine that is off, or may only be slow, and no single time limit suits
// both. So a connector makes two kinds of spare dials, one of each at a time. Any call of Connect can take their
// connections, and their errors are dropped.

const (
	// SpareDials is how many dials a database makes beyond its limit of open connections.
	SpareDials = 2

	// overdueAfter is longer than an ordinary login, also after 2 s on a host that is down. It is also how
	// long a short spare lasts, and so how soon a server is found that has come back.
	overdueAfter = 3 * time.Second

	// closeWithin is how long a cancelled dial gets to close its socket. A driver may ignore its context.
	closeWithin = 50 * time.Millisecond

	// longLimit outlasts the two minutes or so that Linux gives a dial. A driver without a timeout tries its next host then.
	//
	// Source: tcp_syn_retries, https://man7.org/linux/man-pages/man7/tcp.7.html
	longLimit = 3 * time.Minute
)

// errOvertaken makes database/sql take an idle connection or dial again, unless the caller has left.
var errOvertaken = fmt.Errorf("a later login has overtaken this one: %w", driver.ErrBadConn)

// giveWay returns errOvertaken once a cancelled dial has ended, so that the next one stays within the pool's limit.
func giveWay(ended <-chan struct{}) error {
	select {
	case <-ended:
	case <-time.After(closeWithin):
	}
	return errOvertaken
}

// dialShortSpare finds out whether a new dial does better than the overdue ones, and ends them all if it does. Otherwise
// dials to a machine that is off would keep their places in the pool long after a failover.
//
// Its caller has taken the turn. Only a spare that succeeds ends its turn early, so a server that is slow gets one
// more login in 3 s.
func (c connector) dialShortSpare(ctx context.Context) {
	ctx, cancel := c.spareContext(ctx, c.shortSpare, overdueAfter)
	spare := c.dial(ctx)
	if spare.err != nil {
		return
	}
	defer cancel()
	wasQuick := ctx.Err() == nil // A driver may ignore its context.
	offer(ctx, c.spares, spare)
	if wasQuick {
		c.endOverdueDials()
	}
}

// spareContext returns the context of a spare dial, which also ends with the database. The dial's turn ends with that
// context, even if the driver ignores it.
func (c connector) spareContext(ctx context.Context, turn <-chan struct{}, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	stop := context.AfterFunc(c.life, cancel)
	context.AfterFunc(ctx, func() {
		stop()
		<-turn
	})
	return ctx, cancel
}

func (c connector) endOverdueDials() {
	for {
		select {
		case c.overtaken <- struct{}{}:
		default:
			return
		}
	}
}

// dialLongSpare follows a dial that has run out of time. Otherwise a server could never be reached if each login
// takes longer than [ConnectLimit], as behind a first host that is off.
func (c connector) dialLongSpare(ctx context.Context) {
	select {
	case c.longSpare <- struct{}{}:
	default:
		return
	}
	ctx, cancel := c.spareContext(ctx, c.longSpare, longLimit)
	defer cancel()
	if spare := c.dial(ctx); spare.err == nil {
		defer time.AfterFunc(ConnectLimit, cancel).Stop() // A connection that nobody takes is closed.
		offer(ctx, c.spares, spare)
	}
}

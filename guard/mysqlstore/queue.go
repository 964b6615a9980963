package mysqlstore

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/cas"
	"github.com/holdfast-go/holdfast/guard/internal/safesql"
)

const (
	// connections is how many statements run at once on a server that answers.
	connections = 16

	// maxStatements leaves room to replace those connections, since a dead one stays in use until its deadline.
	maxStatements = 2*connections - safesql.SpareDials
)

var errUnwanted = errors.New("nobody waits for this read any more")

// queue admits no more statements than the pool has connections for, so each can dial for itself. If statements waited
// in database/sql, it would open their connections one after the other, which takes too long after an outage.
type queue struct {
	running chan struct{} // It has one element for each statement that has or awaits a connection.
	recent  chan struct{} // It has one element for each of those in its first second.
}

func newQueue() queue {
	return queue{running: make(chan struct{}, maxStatements), recent: make(chan struct{}, connections)}
}

// enter waits for a statement's turn. A read that had to wait is dropped if its callers have left meanwhile,
// so that a slow or silent server gets no backlog of abandoned reads.
func (q queue) enter(ctx context.Context) (leave func(), err error) {
	waitedForRunning, err := takeSlot(ctx, q.running)
	if err != nil {
		return nil, err
	}
	waitedForRecent, err := takeSlot(ctx, q.recent)
	if err != nil {
		<-q.running
		return nil, err
	}
	age := sync.OnceFunc(func() { <-q.recent })
	firstSecond := time.AfterFunc(time.Second, age)
	leave = func() {
		firstSecond.Stop()
		age()
		<-q.running
	}
	if (waitedForRunning || waitedForRecent) && cas.Unwanted(ctx) {
		leave()
		return nil, errUnwanted
	}
	return leave, nil
}

func takeSlot(ctx context.Context, slots chan<- struct{}) (waited bool, err error) {
	if err := ctx.Err(); err != nil {
		return false, err
	}
	select {
	case slots <- struct{}{}:
		return false, nil
	default:
	}
	select {
	case slots <- struct{}{}:
		return true, nil
	case <-ctx.Done():
		return true, ctx.Err()
	}
}

package lane

import (
	"context"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"
)

// replication holds the arguments of WAIT. It is zero if no replica has to confirm anything.
type replication struct {
	replicas int
	limit    time.Duration
}

// AwaitReplicas ends each batch that has a request marked Confirm with a WAIT for n replicas.
// It must be called before the first request.
func (l *Lanes) AwaitReplicas(n int, limit time.Duration) {
	l.single.replication = replication{n, limit}
}

// confirmation is the WAIT that the requests of a batch share.
type confirmation struct {
	replication
	cmd *redis.IntCmd
}

// exec sends a pipeline that holds the commands of batch. WAIT covers only the writes of its own
// connection, so it has to be part of that pipeline.
func (l *lane) exec(ctx context.Context, p redis.Pipeliner, batch []*Request) error {
	var wait *confirmation
	for _, q := range batch {
		if !q.Confirm {
			continue
		}
		if wait == nil {
			wait = &confirmation{l.replication, redis.NewIntCmd(ctx, "wait", l.replicas, l.limit.Milliseconds())}
			_ = p.Process(ctx, wait.cmd)
		}
		q.wait = wait
	}
	_, err := p.Exec(ctx)
	return err
}

// Confirmed reports whether q was sent with a WAIT that enough replicas have answered.
func (q *Request) Confirmed() bool {
	return q.wait != nil && q.wait.cmd.Val() >= int64(q.wait.replicas)
}

// Unconfirmed returns an error if q was sent with a WAIT that too few replicas have answered.
func (q *Request) Unconfirmed() error {
	w := q.wait
	switch {
	case w == nil || q.Confirmed():
		return nil
	case w.cmd.Err() != nil:
		return fmt.Errorf("the replicas did not confirm the request: WAIT: %w", w.cmd.Err())
	}
	return fmt.Errorf("too few replicas: %d of %d confirmed the request within %v", w.cmd.Val(), w.replicas, w.limit)
}

func unconfirmed(q *Request) bool { return q.Unconfirmed() != nil }

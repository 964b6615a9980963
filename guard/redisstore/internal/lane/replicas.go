package lane

import (
	"context"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"
)

// replication says how a lane sends WAIT.
type replication struct {
	always bool // Every durable request has replicas to wait for.
	limit  time.Duration
}

// AwaitReplicas sets the time-out of the WAIT that ends each batch with a request for [Request.Replicas]. If always is
// set, all requests to a Cluster bypass the hooks of its client. It must be called before the first request.
func (l *Lanes) AwaitReplicas(always bool, limit time.Duration) {
	l.single.replication = replication{always, limit}
}

func (l *lane) awaitsReplicasLocked() bool { return l.replication.always || l.sendsWait }

func (q *Request) awaitsReplicas() bool { return q.Replicas > 0 }

// confirmation is the WAIT that the requests of a batch share.
type confirmation struct {
	limit time.Duration
	cmd   *redis.IntCmd
}

// exec sends a pipeline that holds the commands of batch. WAIT covers only the writes of its own
// connection, so it has to be part of that pipeline.
func (l *lane) exec(ctx context.Context, p redis.Pipeliner, batch []*Request) error {
	replicas := 0
	for _, q := range batch {
		replicas = max(replicas, q.Replicas)
	}
	if replicas > 0 {
		limit := l.replication.limit
		wait := &confirmation{limit, redis.NewIntCmd(ctx, "wait", replicas, limit.Milliseconds())}
		_ = p.Process(ctx, wait.cmd)
		for _, q := range batch {
			q.wait = wait
		}
	}
	_, err := p.Exec(ctx)
	return err
}

// Wait is the outcome of a WAIT. It is zero for a request without one.
type Wait struct {
	Asked, Got int
	Limit      time.Duration
	Failure    error // It is the error of the command itself.
}

// Wait returns how many replicas have confirmed q.
func (q *Request) Wait() Wait {
	if q.wait == nil || !q.awaitsReplicas() {
		return Wait{}
	}
	return Wait{Asked: q.Replicas, Got: int(q.wait.cmd.Val()), Limit: q.wait.limit, Failure: q.wait.cmd.Err()}
}

// FellShort reports whether too few replicas have answered.
func (w Wait) FellShort() bool { return w.Got < w.Asked }

// Err explains a shortfall, and is nil without one.
func (w Wait) Err() error {
	switch {
	case !w.FellShort():
		return nil
	case w.Failure != nil:
		return fmt.Errorf("the replicas did not confirm the request: WAIT: %w", w.Failure)
	}
	return fmt.Errorf("too few replicas: %d of %d confirmed the request within %v", w.Got, w.Asked, w.Limit)
}

func unconfirmed(q *Request) bool { return q.Wait().FellShort() }

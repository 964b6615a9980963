package main

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/redis/go-redis/v9"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/fence/redisfence"
	"github.com/holdfast-go/holdfast/fence/sqlfence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/internal/lab/compat/protocol"
)

const fenceTable = "holdfast_fence"

type replica struct {
	locks *guard.Guard
	store guard.Store
	rdb   *redis.Client // only on Redis
	db    *sql.DB       // only on PostgreSQL and MySQL

	schema string // only on MySQL
}

func open(kind, address, label string) (r *replica, err error) {
	r = new(replica)
	switch kind {
	case "redis":
		r.rdb = redis.NewClient(&redis.Options{Addr: address})
		r.store, err = redisstore.New(r.rdb)
	case "redlock":
		r.store, err = openRedlock(strings.Split(address, ","))
	case "postgres":
		if r.db, err = sql.Open("pgx", address); err == nil {
			r.store, err = pgstore.Open("pgx", address)
		}
	case "etcd":
		var client *clientv3.Client
		if client, err = clientv3.New(clientv3.Config{Endpoints: []string{address}}); err == nil {
			r.store = etcdstore.New(client)
		}
	case "mysql":
		err = r.openMySQL(address)
	case "kubernetes":
		err = r.openKubernetes(address)
	default:
		err = fmt.Errorf("unknown store %q", kind)
	}
	if err != nil {
		return nil, err
	}
	// Tests rely on the lock being free once a call has returned, however slow the release is.
	r.locks, err = guard.New(r.store, guard.TTL(ttl), guard.Label(label), guard.ReleaseWithin(ttl/2))
	return r, err
}

func openRedlock(addresses []string) (guard.Store, error) {
	var nodes []guard.Store
	for _, address := range addresses {
		node, err := redisstore.New(redis.NewClient(&redis.Options{Addr: address}))
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, node)
	}
	return redlock.New(nodes)
}

func (r *replica) handle(ctx context.Context, c call) (result protocol.Event, err error) {
	switch name := r.locks.With(options(c.Request)...).Name(c.Name...); c.Op {
	case protocol.Do:
		err = guard.Do(ctx, name, c.work)
	case protocol.Try:
		err = c.try(ctx, name)
	case protocol.OncePer:
		_, err = guard.OncePer(ctx, name, c.Period, c.work)
	case protocol.Remember:
		result.Value, err = guard.Remember(ctx, name, c.Period, func(ctx context.Context) (string, error) {
			return c.Value, c.work(ctx)
		})
	case protocol.Inspect:
		holders, queue, err := r.store.(guard.Inspector).Inspect(ctx, name.String())
		result = protocol.Event{Holders: labels(holders), Queue: labels(queue)}
		if len(holders) > 0 {
			result.RetryIn = holders[0].RetryIn
		}
		return result, err
	case protocol.Advance:
		err = r.advance(ctx, name.String(), fence.Token(c.Floor))
	case protocol.Migrate:
		err = r.migrate(ctx)
	case protocol.Write:
		if err = r.write(ctx, c.Request); errors.Is(err, fence.ErrStale) {
			return protocol.Event{Stale: true}, nil
		}
	case protocol.Increment:
		return r.increment(ctx, c)
	case protocol.DoObserved:
		return r.doObserved(ctx, c)
	case protocol.RunJob, protocol.RunBriefJob:
		return r.runJob(ctx, c)
	default:
		err = fmt.Errorf("unknown operation %q", c.Op)
	}
	return result, err
}

func options(req protocol.Request) (opts []guard.Option) {
	if req.Fair {
		opts = append(opts, guard.Fair())
	}
	if req.Keep {
		opts = append(opts, guard.Keep(time.Second))
	}
	if req.Shared {
		opts = append(opts, guard.Shared())
	}
	if req.AtMost > 0 {
		opts = append(opts, guard.AtMost(req.AtMost))
	}
	return opts
}

func labels(states []guard.State) (list []string) {
	for _, s := range states {
		list = append(list, s.Holder)
	}
	return list
}

func (r *replica) advance(ctx context.Context, name string, floor fence.Token) error {
	lease, err := r.store.Acquire(ctx, guard.Request{Name: name, Owner: rand.Text()[:22], TTL: ttl, Floor: floor})
	if err != nil {
		return err
	}
	return r.store.Release(ctx, lease)
}

func (r *replica) migrate(ctx context.Context) error {
	if r.schema != "" {
		_, err := r.db.ExecContext(ctx, r.schema)
		return err
	}
	fences, err := sqlfence.New(sqlfence.Postgres, fenceTable)
	if err != nil {
		return err
	}
	if _, err := r.db.ExecContext(ctx, pgstore.Schema()); err != nil {
		return err
	}
	_, err = r.db.ExecContext(ctx, fences.Schema())
	return err
}

func (r *replica) write(ctx context.Context, req protocol.Request) error {
	var grant fence.Grant
	if err := grant.UnmarshalText([]byte(req.Grant)); err != nil {
		return err
	}
	ctx = fence.NewContext(ctx, grant, nil)
	if r.rdb != nil {
		return redisfence.NewScript("return 1").Run(ctx, r.rdb, "fences", nil).Err()
	}
	var opts []sqlfence.Option
	if req.Leases {
		opts = append(opts, sqlfence.Leases("holdfast"))
	}
	fences, err := sqlfence.New(sqlfence.Postgres, fenceTable, opts...)
	if err != nil {
		return err
	}
	return fences.InTx(ctx, r.db, func(context.Context, *sql.Tx) error { return nil })
}

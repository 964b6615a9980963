package main

import (
	"context"
	"database/sql"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/fence/redisfence"
	"github.com/holdfast-go/holdfast/fence/sqlfence"
	"github.com/holdfast-go/holdfast/guard"
)

const fencedTransactionName = "`sqlfence.InTx` under `All`"

var fenceFeatures = []feature{
	{name: fencedTransactionName, sizes: sizes("names", 1, 100, 1000), only: onPostgres, setUp: fencedTransaction()},
	{name: "the same with `Leases`", sizes: sizes("names", 1, 100), only: onPostgres, setUp: fencedTransaction(sqlfence.Leases("holdfast"))},
	{name: "a script of `redisfence` under `All`", sizes: sizes("names", 1, 100), only: onRedis, setUp: fencedScript},
}

// fencedTransaction has one statement of its own.
func fencedTransaction(opts ...sqlfence.Option) func(context.Context, *replica, int) (call, error) {
	return func(ctx context.Context, r *replica, n int) (call, error) {
		fences, err := sqlfence.New(sqlfence.Postgres, "holdfast_fence", opts...)
		if err != nil {
			return nil, err
		}
		db, err := sql.Open("pgx", r.url)
		if err != nil {
			return nil, err
		}
		r.atClose(func() { _ = db.Close() })
		_, err = db.ExecContext(ctx, fences.Schema())
		return func(ctx context.Context, name string) error {
			return guard.All(ctx, namesOf(r.locks, name, n), func(ctx context.Context) error {
				return fences.InTx(ctx, db, func(ctx context.Context, tx *sql.Tx) error {
					_, err := tx.ExecContext(ctx, "SELECT 1")
					return err
				})
			})
		}, err
	}
}

func fencedScript(_ context.Context, r *replica, n int) (call, error) {
	rdb, script := redis.NewClient(&redis.Options{Addr: r.addr}), redisfence.NewScript("return 1")
	r.atClose(func() { _ = rdb.Close() })
	return func(ctx context.Context, name string) error {
		return guard.All(ctx, namesOf(r.locks, name, n), func(ctx context.Context) error { return script.Run(ctx, rdb, "marks", nil).Err() })
	}, nil
}

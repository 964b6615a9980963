// Package timing_test has the tests that need the machine for themselves.
package timing_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql" // the driver "mysql"
	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/fence/sqlfence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

func TestMain(m *testing.M) { tier.RunTiming(m) }

// bank adds 1 to a balance at a time, under a lock that nobody renews.
type bank struct {
	random             seeded.Rand
	db                 *sql.DB
	fences             *sqlfence.Fence // nil to do without
	locks              *memstore.Store
	committed, refused atomic.Int64
}

const (
	ttl     = 40 * time.Millisecond
	workers = 8
	busy    = 5 * time.Second
)

func TestSumIsWhatWasCommittedThoughHoldersOutliveTheirLeases(t *testing.T) {
	for _, d := range []struct {
		dialect     sqlfence.Dialect
		driver, dsn string
	}{
		{sqlfence.Postgres, "pgx", postgres.Start(t)},
		{sqlfence.MySQL, "mysql", mysqlserver.Use(t, mysqlserver.MariaDB, mysqlserver.NoSync).DSN()},
	} {
		fences, err := sqlfence.New(d.dialect, "holdfast_fence")
		require.NoError(t, err)
		db := sqltest.Open(t, d.driver, d.dsn, fences.Schema(), "CREATE TABLE account (balance BIGINT NOT NULL)", "INSERT INTO account VALUES (0)")
		for _, fences := range []*sqlfence.Fence{fences, nil} {
			t.Run(fmt.Sprintf("%s/fenced=%t", d.dialect, fences != nil), func(t *testing.T) {
				_, err := db.Exec("UPDATE account SET balance = 0")
				require.NoError(t, err)
				b := &bank{random: seeded.New(), db: db, fences: fences, locks: memstore.New()}
				var wg sync.WaitGroup
				for n := range workers {
					wg.Go(func() { b.work(t, n) })
				}
				wg.Wait()
				var balance int64
				require.NoError(t, db.QueryRow("SELECT balance FROM account").Scan(&balance))
				t.Logf("%d committed, %d in the balance, %d refused", b.committed.Load(), balance, b.refused.Load())
				if fences == nil {
					assert.Less(t, balance, b.committed.Load(), "nobody was late, so the other half proves nothing")
					return
				}
				assert.Equal(t, b.committed.Load(), balance)
				assert.Positive(t, b.refused.Load())
			})
		}
	}
}

func (b *bank) work(t *testing.T, worker int) {
	end := time.Now().Add(busy)
	for turn := 0; time.Now().Before(end); turn++ {
		r := guard.Request{Name: "account", Owner: fmt.Sprintf("owner-%08d-%07d", worker, turn), TTL: ttl}
		lease, err := b.locks.Acquire(t.Context(), r)
		if err != nil {
			assert.ErrorIs(t, err, guard.ErrHeld)
			time.Sleep(ttl / 8)
			continue
		}
		ctx := fence.NewContext(t.Context(), fence.Grant{Name: r.Name, Token: lease.Token, Owner: r.Owner}, nil)
		switch err := b.add(ctx); {
		case errors.Is(err, fence.ErrStale):
			b.refused.Add(1)
		case assert.NoError(t, err):
			b.committed.Add(1)
		}
		_ = b.locks.Release(t.Context(), lease) // it may be over
	}
}

func (b *bank) add(ctx context.Context) error {
	pause := func() { time.Sleep(b.random.Duration(2 * ttl)) }
	pause()
	if b.fences != nil {
		return b.fences.InTx(ctx, b.db, func(_ context.Context, tx *sql.Tx) error { return add(tx, pause) })
	}
	tx, err := b.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := add(tx, pause); err != nil {
		return err
	}
	return tx.Commit()
}

func add(tx *sql.Tx, pause func()) error {
	var balance int64
	if err := tx.QueryRow("SELECT balance FROM account").Scan(&balance); err != nil {
		return err
	}
	pause()
	_, err := tx.Exec(fmt.Sprint("UPDATE account SET balance = ", balance+1))
	return err
}

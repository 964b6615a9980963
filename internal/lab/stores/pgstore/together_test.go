package pgstore_test

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
)

// crowd calls do from 64 goroutines, 20 times each.
func crowd(do func(worker, turn int)) {
	var all sync.WaitGroup
	for worker := range 64 {
		all.Go(func() {
			for turn := range 20 {
				do(worker, turn)
			}
		})
	}
	all.Wait()
}

// A commit is what takes time.
func TestCallsMadeAtOnceShareACommit(t *testing.T) {
	dsn := start(t)
	s := newStore(t, "pgx", dsn)
	crowd(func(worker, turn int) {
		_, err := s.Acquire(t.Context(), request(fmt.Sprint(worker, "/", turn)))
		assert.NoError(t, err)
	})
	var commits, names int
	require.NoError(t, open(t, dsn).QueryRow("SELECT count(DISTINCT xmin::text), count(*) FROM holdfast").Scan(&commits, &names))
	assert.Equal(t, 64*20, names)
	assert.Less(t, commits, names/4)
}

// The server refuses the whole statement.
func TestABadNameHarmsNoOther(t *testing.T) {
	s := newStore(t, "pgx", start(t))
	crowd(func(worker, turn int) {
		r := request(fmt.Sprint(worker, "/", turn))
		bad := worker%8 == 0
		if bad {
			r.Name += "\x00"
		}
		_, err := s.Acquire(t.Context(), r)
		assert.Equal(t, bad, err != nil, "%v", err)
	})
}

func TestCallsThatShareStatementsNeverWaitForEachOther(t *testing.T) {
	random := seeded.New()
	dsn := start(t, "deadlock_timeout=10ms")
	stores := []guard.Store{newStore(t, "pgx", dsn), newStore(t, "pgx", dsn)}
	crowd(func(worker, _ int) {
		s, r := stores[worker%2], request(fmt.Sprint(random.IntN(64)))
		r.Queue = true // a refusal writes, too
		l, err := s.Acquire(t.Context(), r)
		if err != nil {
			assert.ErrorIs(t, err, guard.ErrHeld)
			l.Request = r
		}
		assert.NoError(t, s.Release(t.Context(), l))
	})
	db := open(t, dsn)
	var deadlocks int
	require.NoError(t, db.QueryRow("SELECT deadlocks FROM pg_stat_database WHERE datname = 'postgres'").Scan(&deadlocks))
	assert.Zero(t, deadlocks)
}

// Somebody may have changed it by hand, and left the transaction open.
func TestARowThatIsLockedHarmsNoOther(t *testing.T) {
	dsn := start(t)
	s := newStore(t, "pgx", dsn)
	_, err := s.Acquire(t.Context(), request("locked"))
	require.NoError(t, err)
	tx, err := open(t, dsn).Begin()
	require.NoError(t, err)
	_, err = tx.Exec("UPDATE holdfast SET owner = ''")
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			for ctx.Err() == nil {
				r := request("locked")
				r.Queue = true
				_, err := s.Acquire(ctx, r)
				assert.ErrorIs(t, err, guard.ErrUnavailable)
			}
		})
	}
	crowd(func(worker, turn int) {
		_, err := s.Acquire(t.Context(), request(fmt.Sprint(worker, "/", turn)))
		assert.NoError(t, err)
	})
	stop()
	all.Wait()
	require.NoError(t, tx.Rollback())
}

package pgstore_test

import (
	"context"
	"database/sql"
	_ "embed" // the released schema
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
)

//go:embed testdata/schema-a32893e.sql
var releasedSchema string

func execute(t *testing.T, db *sql.DB, query string) {
	t.Helper()
	_, err := db.ExecContext(t.Context(), query)
	require.NoError(t, err)
}

// saveUnder acquires name and saves "1" beside it.
func saveUnder(t *testing.T, s *pgstore.Store, name string) guard.Lease {
	t.Helper()
	r := request(name)
	r.TTL = time.Hour
	l, err := s.Acquire(t.Context(), r)
	require.NoError(t, err)
	_, err = s.Save(t.Context(), l, guard.Saved{Value: "1", Version: guard.Version{Token: l.Token, Count: 1}, Keep: time.Hour})
	require.NoError(t, err)
	return l
}

func TestRunningStoresFollowTheMigration(t *testing.T) {
	t.Parallel()
	dsn := postgres.Start(t)
	admin := open(t, dsn)
	guards := map[string]*guard.Guard{}
	for _, driver := range []string{"pgx", "postgres"} {
		g, err := guard.New(newStore(t, driver, strings.Replace(dsn, "postgres@", "app@", 1)), guard.Label("web-1"))
		require.NoError(t, err)
		guards[driver] = g
	}
	const grant = "GRANT SELECT, INSERT, UPDATE, DELETE ON "
	for i, step := range []struct {
		name, query, advice, holder string
		saved                       int // by the step before
	}{
		{name: "released schema", query: releasedSchema + "CREATE ROLE app LOGIN;" + grant + "holdfast TO app", advice: "pgstore.Schema"},
		{name: "no rights", query: pgstore.Schema(), advice: grant + "holdfast, holdfast_saved TO role", holder: "web-1"},
		{name: "migrated", query: grant + "holdfast_saved TO app", holder: "web-1"},
		{name: "migrated again", query: pgstore.Schema(), holder: "web-1", saved: 2},
	} {
		execute(t, admin, step.query)
		for driver, g := range guards {
			t.Run(step.name+"/"+driver, func(t *testing.T) {
				n := g.Name(driver)
				saved, _, loadErr := guard.Load[int](t.Context(), n)
				assert.Equal(t, step.saved, saved)
				saveErr := guard.Do(t.Context(), n, func(ctx context.Context) error { return guard.Save(ctx, n, time.Hour, i) })
				for _, err := range []error{loadErr, saveErr} {
					if step.advice == "" {
						require.NoError(t, err)
						continue
					}
					require.ErrorIs(t, err, guard.ErrUnsupported)
					require.ErrorContains(t, err, step.advice)
				}
				for job := i; job >= 0; job-- {
					for _, due := range []bool{job == i, false} {
						ran, err := guard.OncePer(t.Context(), g.Name(fmt.Sprint(driver, job)), time.Hour, func(context.Context) error { return nil })
						require.NoError(t, err)
						assert.Equal(t, due, ran, "the job of step %d", job)
					}
				}
				var held *guard.HeldError
				_, err := newStore(t, driver, dsn).Acquire(t.Context(), request(fmt.Sprint(driver, i)))
				require.ErrorAs(t, err, &held)
				assert.Positive(t, held.Token)
				assert.Positive(t, held.Age)
				if held.Rests { // A slow release is finished in the background.
					assert.Equal(t, step.holder, held.Holder)
				}
			})
		}
	}
}

// The subtests share a server that flushes nothing unless a transaction insists.
func TestSavedValuesOnTheServer(t *testing.T) {
	t.Parallel()
	dsn := start(t, "synchronous_commit=off", "wal_writer_delay=10s")
	s, db := newStore(t, "pgx", dsn), open(t, dsn)

	t.Run("a write sweeps forgotten rows only", func(t *testing.T) {
		execute(t, db, "INSERT INTO holdfast_saved VALUES ('forgotten', 1, 1, 0, 0, '1'), ('expired', 1, 1, 0, 2 * holdfast_now(), '1')")
		saveUnder(t, s, "new")
		var names string
		require.NoError(t, db.QueryRowContext(t.Context(), "SELECT string_agg(name, ' ' ORDER BY name) FROM holdfast_saved").Scan(&names))
		assert.Equal(t, "expired new", names)
	})
	t.Run("a list has all pages", func(t *testing.T) {
		execute(t, db, "INSERT INTO holdfast_saved SELECT 'é' || i, 1, 1, 2 * holdfast_now(), 2 * holdfast_now(), '7' FROM generate_series(1, 120) i")
		found := map[string]int{}
		require.NoError(t, s.ListSaved(t.Context(), func(_ string, v guard.Saved) bool { found[v.Value]++; return true }))
		assert.Equal(t, 120, found["7"])
	})
	t.Run("a write loses against an uncommitted grant", func(t *testing.T) {
		l := saveUnder(t, s, "contested")
		tx, err := db.BeginTx(t.Context(), nil)
		require.NoError(t, err)
		defer func() { _ = tx.Rollback() }()
		_, err = tx.ExecContext(t.Context(), s.BreakCommand(l.Name, l.Token)+"; SELECT holdfast_acquire('contested', repeat('x', 22), 3600000000, 0, '', '', false, false)")
		require.NoError(t, err)
		done := make(chan error, 1)
		go func() {
			_, err := s.Save(t.Context(), l, guard.Saved{Value: "2", Version: guard.Version{Token: l.Token, Count: 2}, Keep: time.Hour})
			done <- err
		}()
		require.Eventually(t, func() bool {
			var blocked bool
			return len(done) > 0 || db.QueryRowContext(t.Context(), "SELECT true FROM pg_locks WHERE NOT granted").Scan(&blocked) == nil
		}, time.Minute, 5*time.Millisecond)
		require.NoError(t, tx.Commit())
		require.ErrorIs(t, <-done, guard.ErrLost)
	})
	t.Run("text that would be altered is refused", func(t *testing.T) {
		_, err := s.Save(t.Context(), saveUnder(t, s, "bytes"), guard.Saved{Value: "\xff"})
		require.ErrorIs(t, err, guard.ErrInvalid)
	})
	t.Run("a value survives a crash", func(t *testing.T) {
		l := saveUnder(t, s, "durable")
		crash(t, db)
		v, err := s.Load(t.Context(), l)
		require.NoError(t, err)
		assert.Equal(t, "1", v.Value)
	})
	t.Run("a standby refuses to load", func(t *testing.T) {
		l := saveUnder(t, s, "replicated")
		u, err := url.Parse(dsn)
		require.NoError(t, err)
		u.Host = standby(t, dsn)
		for _, driver := range []string{"pgx", "postgres"} {
			_, err := newStore(t, driver, u.String()).Load(t.Context(), l)
			require.ErrorIs(t, err, guard.ErrUnavailable)
			require.ErrorContains(t, err, "writable primary")
		}
	})
}

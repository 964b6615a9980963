package pgstore_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/fence/sqlfence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

// warnings returns the advice for a server that is fit for locks, by topic.
func warnings(t *testing.T, s guard.Checker) map[string]string {
	t.Helper()
	advice := map[string]string{}
	for _, f := range s.Diagnose(t.Context()) {
		assert.NoError(t, f.Err)
		if f.Advice != "" {
			advice[f.Topic] += f.Advice
		}
	}
	return advice
}

func sixAtOnce(do func()) {
	var all sync.WaitGroup
	for range 6 {
		all.Go(do)
	}
	all.Wait()
}

func TestLocksInANamedSchema(t *testing.T) {
	t.Parallel()
	dsn := postgres.Start(t)
	db, s := open(t, dsn), newStore(t, "pgx", dsn+"&user=app", pgstore.InSchema("locks"))
	migrate := func(t *testing.T, schema string) {
		sixAtOnce(func() {
			_, err := db.ExecContext(t.Context(), schema)
			assert.NoError(t, err)
		})
	}
	migrate(t, s.Schema())
	execute(t, db, "CREATE ROLE app LOGIN; GRANT USAGE ON SCHEMA locks TO app; GRANT SELECT, INSERT, UPDATE, DELETE ON locks.holdfast, locks.holdfast_saved TO app")

	t.Run("concurrent checks leave no locks", func(t *testing.T) {
		sixAtOnce(func() { assert.Equal(t, map[string]string{"persistence": "set fsync = on"}, warnings(t, s)) })
		require.NoError(t, s.Check(t.Context()))
		assert.Zero(t, number(t, db, "SELECT count(*) FROM locks.holdfast"))
	})
	t.Run("a bad name is refused", func(t *testing.T) {
		_, err := pgstore.Open("pgx", dsn, pgstore.InSchema("it's"))
		require.ErrorIs(t, err, guard.ErrInvalid)
	})
	t.Run("a store that misses the table is led to it", func(t *testing.T) {
		for _, schema := range []string{"", "typo"} {
			lost := newStore(t, "postgres", dsn, pgstore.InSchema(schema))
			_, err := lost.Acquire(t.Context(), request("x"))
			require.ErrorIs(t, err, guard.ErrUnsupported)
			require.ErrorContains(t, err, "search_path")
			require.ErrorContains(t, lost.Check(t.Context()), "there is a table holdfast in locks")
		}
	})
	t.Run("the error and the page name a blocking transaction", func(t *testing.T) {
		f, err := sqlfence.New(sqlfence.Postgres, "marks", sqlfence.Leases("locks.holdfast"))
		require.NoError(t, err)
		execute(t, db, f.Schema())
		l, reader := granted(t, s, request("order")), request("order")
		reader.Places = 2
		tx, err := db.BeginTx(t.Context(), nil)
		require.NoError(t, err)
		defer func() { _ = tx.Rollback() }()
		require.NoError(t, f.Raise(holding(t, l, 0), tx))
		execute(t, db, s.BreakCommand(l.Name, l.Token))

		holder := denied(t, s, reader).Holder
		command := regexp.MustCompile(`SELECT pg_terminate_backend\(\d+\)`).FindString(holder)
		require.NotEmpty(t, command, holder)
		page, get := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost/?name=order", nil)
		get.RemoteAddr = "127.0.0.1:1"
		get.Header.Set("Connection", "keep-alive")
		lockpage.New(lockpage.Store(s)).ServeHTTP(page, get)
		assert.Contains(t, page.Body.String(), holder)
		execute(t, db, command)
		grantedSoon(t, s, reader)

		tx, err = db.BeginTx(t.Context(), nil)
		require.NoError(t, err)
		require.ErrorIs(t, f.Raise(holding(t, l, 0), tx), fence.ErrStale, "the writer's lease ended before the reader's began")
	})
	t.Run("a second table and old functions are reported and change nothing", func(t *testing.T) {
		migrate(t, pgstore.Schema())
		execute(t, db, fmt.Sprint("SET LOCAL search_path = locks;", releasedSchema, "ALTER TABLE holdfast SET UNLOGGED"))
		granted(t, s, permit(t, 0))
		_ = denied(t, newStore(t, "pgx", dsn+"&search_path=locks"), permit(t, 0))
		advice := warnings(t, s)
		assert.Contains(t, advice["schema"], "older release")
		assert.Contains(t, advice["schema"], "only within one table")
		assert.Contains(t, advice["persistence"], "SET LOGGED")
	})
	t.Run("a check fails without a right", func(t *testing.T) {
		execute(t, db, "REVOKE DELETE ON locks.holdfast FROM app")
		require.ErrorContains(t, s.Check(t.Context()), "permission denied")
	})
}

// pgx leaves client_encoding to the server's settings, and lib/pq always asks for UTF8.
func TestDiagnoseWarnsOfEachClientEncodingThatAdmitsASecondHolder(t *testing.T) {
	t.Parallel()
	dsn := start(t)
	for encoding, converts := range map[string]bool{"LATIN1": true, "WIN1252": true, "utf-8": false, "UNICODE": false, "SQL_ASCII": false} {
		execute(t, open(t, dsn), "ALTER ROLE postgres SET client_encoding = '"+encoding+"'")
		s, other, name := newStore(t, "pgx", dsn), newStore(t, "postgres", dsn), "Müller/"+encoding
		granted(t, other, request(name))
		_, err := s.Acquire(t.Context(), request(name))
		assert.Equal(t, converts, err == nil, "%s: %v", encoding, err)
		assert.Equal(t, converts, warnings(t, s)["encoding"] != "", encoding)
		assert.Empty(t, warnings(t, other)["encoding"], encoding)

		advised := newStore(t, "pgx", dsn+"&client_encoding=UTF8")
		_ = denied(t, advised, request(name))
		assert.Empty(t, warnings(t, advised)["encoding"], encoding)
	}
}

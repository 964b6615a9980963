package recipe_test

import (
	"context"
	"database/sql"
	"net/url"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence/sqlfence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
)

func TestTheRightsOnThePostgresPageAreEnough(t *testing.T) {
	t.Parallel()
	admin := postgres.Start(t)
	plain, err := sqlfence.New(sqlfence.Postgres, "holdfast_fence")
	require.NoError(t, err)
	leased, err := sqlfence.New(sqlfence.Postgres, "holdfast_fence", sqlfence.Leases("holdfast"))
	require.NoError(t, err)
	sqltest.Open(t, "pgx", admin, append([]string{
		pgstore.Schema(), plain.Schema(), "CREATE ROLE app LOGIN PASSWORD 'secret'",
		"CREATE TABLE invoices AS SELECT 0 AS paid", "GRANT SELECT, UPDATE ON invoices TO app",
	}, grantsOf(t, "postgresql.md")...)...)

	app, err := url.Parse(admin)
	require.NoError(t, err)
	app.User = url.UserPassword("app", "secret")
	db := sqltest.Open(t, "pgx", app.String())
	var user string
	require.NoError(t, db.QueryRowContext(t.Context(), "SELECT current_user").Scan(&user))
	require.Equal(t, "app", user)
	lockRunAndWrite(t, sqltest.PostgresStore(t, app.String()), db, plain, leased)
}

func TestTheRightsOnTheMySQLPageAreEnough(t *testing.T) {
	for _, flavor := range []mysqlserver.Flavor{mysqlserver.MariaDB, mysqlserver.MySQL} {
		t.Run(string(flavor), func(t *testing.T) {
			t.Parallel()
			server := mysqlserver.Use(t, flavor, mysqlserver.NoSync)
			sqltest.Open(t, "mysql", server.DSN(), "CREATE DATABASE IF NOT EXISTS shop")
			config, err := mysql.ParseDSN(server.DSN())
			require.NoError(t, err)
			config.DBName = "shop"
			require.NoError(t, mysqlstore.Migrate(t.Context(), sqltest.Open(t, "mysql", config.FormatDSN())))
			fences, err := sqlfence.New(sqlfence.MySQL, "holdfast_fence")
			require.NoError(t, err)
			sqltest.Open(t, "mysql", config.FormatDSN(), append([]string{
				fences.Schema(), "CREATE USER 'app'@'%' IDENTIFIED BY 'secret'",
				"CREATE TABLE invoices AS SELECT 0 AS paid", "GRANT SELECT, UPDATE ON invoices TO 'app'@'%'",
			}, grantsOf(t, "mysql.md")...)...)

			config.User, config.Passwd = "app", "secret"
			lockRunAndWrite(t, sqltest.MySQLStore(t, config.FormatDSN()), sqltest.Open(t, "mysql", config.FormatDSN()), fences)
		})
	}
}

// grantsOf returns the GRANT statements of a store's page, as they stand there.
func grantsOf(t *testing.T, page string) []string {
	t.Helper()
	text, err := os.ReadFile("../../../../docs/stores/" + page)
	require.NoError(t, err)
	grants := regexp.MustCompile(`(?m)^GRANT [^;]*`).FindAllString(string(text), -1)
	require.NotEmpty(t, grants)
	return grants
}

func lockRunAndWrite(t *testing.T, store guard.Store, db *sql.DB, fences ...*sqlfence.Fence) {
	t.Helper()
	ctx := t.Context()
	checker, _ := guard.As[guard.Checker](store)
	for _, finding := range checker.Diagnose(ctx) {
		require.NoError(t, finding.Err)
		if finding.Topic == "rights" {
			assert.Empty(t, finding.Advice)
		}
	}
	locks, err := guard.New(store, guard.Wait(time.Minute))
	require.NoError(t, err)
	defer func() { assert.NoError(t, locks.Close(ctx)) }()

	// The first write inserts the fence's row, and the second updates it.
	for _, f := range append(fences, fences...) {
		require.NoError(t, guard.Do(ctx, locks.Name("invoice", "42"), func(ctx context.Context) error {
			return f.InTx(ctx, db, func(ctx context.Context, tx *sql.Tx) error {
				_, err := tx.ExecContext(ctx, "UPDATE invoices SET paid = paid + 1")
				return err
			})
		}))
	}
	var paid int
	require.NoError(t, db.QueryRowContext(ctx, "SELECT paid FROM invoices").Scan(&paid))
	assert.Equal(t, 2*len(fences), paid)

	report := locks.Name("report")
	ran, err := job.RunDue(ctx, report, job.Every(time.Minute), func(ctx context.Context, _ time.Time) error {
		return guard.Do(ctx, locks.With(guard.Shared()).Name("catalog"), func(context.Context) error { return nil })
	}, job.CatchUp(time.Hour))
	require.NoError(t, err)
	assert.True(t, ran)
	jobs, err := job.List(ctx, store)
	require.NoError(t, err)
	require.Len(t, jobs, 1)
	assert.Equal(t, job.Succeeded, jobs[0].State)
	assert.NoError(t, job.Forget(ctx, report))
}

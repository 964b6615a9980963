package schema_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"
)

// session is a connection that sends SQL as text, so that a failure can quote what to replay.
type session struct {
	t        testing.TB
	conn     *pgconn.PgConn
	notified []string // It has the channel and payload of each notification.
}

func connect(t testing.TB, dsn, database string) *session {
	t.Helper()
	config, err := pgconn.ParseConfig(dsn)
	require.NoError(t, err)
	s := &session{t: t}
	config.Database = database
	config.OnNotification = func(_ *pgconn.PgConn, n *pgconn.Notification) {
		s.notified = append(s.notified, n.Channel+" "+n.Payload)
	}
	s.conn, err = pgconn.ConnectConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(s.close)
	return s
}

func (s *session) close() { s.conn.Close(context.Background()) }

func createDatabase(t testing.TB, dsn, name string) *session {
	t.Helper()
	admin := connect(t, dsn, "postgres")
	defer admin.close()
	admin.run("CREATE DATABASE " + name)
	return connect(t, dsn, name)
}

// try runs statements, and returns the first column of the last one.
func (s *session) try(statements string) ([]string, error) {
	results, err := s.conn.Exec(s.t.Context(), statements).ReadAll()
	if err != nil {
		return nil, err
	}
	var column []string
	for _, row := range results[len(results)-1].Rows {
		column = append(column, string(row[0]))
	}
	return column, nil
}

// run is like try, but ends the test on an error.
func (s *session) run(statements string) []string {
	s.t.Helper()
	column, err := s.try(statements)
	require.NoError(s.t, err, "%.300s", statements)
	return column
}

package mysqlstore_test

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/retry"
)

// freeNames is a connection to a server on which each name has a row and is free.
type freeNames struct {
	driver.Conn
	fault      atomic.Pointer[fault]
	manual     atomic.Bool // Autocommit is off.
	statements atomic.Int32
}

// fault is the error of all statements that begin with a prefix.
type fault struct {
	prefix string
	err    error
}

func (f *freeNames) fail(prefix string, err error) { f.fault.Store(&fault{prefix, err}) }

func (f *freeNames) open(t *testing.T) *mysqlstore.Store {
	t.Helper()
	return openConnector(t, connectFunc(func() (driver.Conn, error) { return f, nil }))
}

func (*freeNames) Close() error { return nil }

func (f *freeNames) ExecContext(_ context.Context, statement string, _ []driver.NamedValue) (driver.Result, error) {
	f.statements.Add(1)
	if fault := f.fault.Load(); fault != nil && strings.HasPrefix(statement, fault.prefix) {
		return won{}, fault.err
	}
	return won{}, nil
}

// won is the result of a write that has won its race.
type won struct{}

func (won) LastInsertId() (int64, error) { return 1, nil }
func (won) RowsAffected() (int64, error) { return 1, nil }

func (f *freeNames) QueryContext(ctx context.Context, query string, _ []driver.NamedValue) (driver.Rows, error) {
	_, err := f.ExecContext(ctx, query, nil)
	if asksOnlyForIdentity := !strings.Contains(query, "holdfast"); asksOnlyForIdentity {
		return &someRows{{true}}, err
	}
	return &oneRow{[]driver.Value{time.Now().UnixMicro(), true, !f.manual.Load(), "x", "v", `{"format":1}`, nil, nil}}, err
}

type oneRow struct{ values []driver.Value }

func (*oneRow) Columns() []string {
	return []string{"now", "writable", "autocommit", "name", "version", "record", "departed", "inbox"}
}

func (*oneRow) Close() error { return nil }

func (r *oneRow) Next(dest []driver.Value) error {
	if copy(dest, r.values) == 0 {
		return io.EOF
	}
	r.values = nil
	return nil
}

func acquire(ctx context.Context, s guard.Store) error {
	_, err := s.Acquire(ctx, guard.Request{Name: "x", Owner: "owner", TTL: time.Minute})
	return err
}

func requireOutage(t *testing.T, err error) {
	t.Helper()
	require.ErrorIs(t, err, guard.ErrUnavailable)
	require.NotErrorIs(t, err, guard.ErrUnsupported)
	require.False(t, retry.IsPermanent(err), err)
}

func TestAWrongSetupIsFinalAtOnceOrTwoMinutesAfterItHasWorked(t *testing.T) {
	for _, tc := range []struct {
		prefix, text string
		final        error
	}{
		{"", "Error 1045: Access denied", guard.ErrUnavailable},
		{"", "Error 1044: Access denied to database", guard.ErrUnavailable},
		{"", "Error 1049: Unknown database", guard.ErrUnavailable},
		{"", "Error 1862: Your password has expired", guard.ErrUnavailable},
		{"", "Error 3118: Account is locked", guard.ErrUnavailable},
		{"", "Error 1298: Unknown time zone", guard.ErrUnavailable},
		{"", "this user requires clear text authentication", guard.ErrUnavailable},
		{"", "autocommit is off", guard.ErrUnavailable},
		{"", "Error 1146: Table doesn't exist", guard.ErrUnsupported},
		{"", "Error 1054: Unknown column", guard.ErrUnsupported},
		{"UPDATE", "Error 1142: UPDATE command denied", guard.ErrUnsupported}, // Reads go on succeeding.
	} {
		t.Run(tc.text, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := new(freeNames)
				s := f.open(t)
				try := func(broken bool) error {
					f.fail("", nil)
					if f.manual.Store(broken && tc.text == "autocommit is off"); broken && !f.manual.Load() {
						f.fail(tc.prefix, fmt.Errorf("a wrapper: %w", errors.New(tc.text)))
					}
					return acquire(t.Context(), s)
				}
				requireFinal := func(err error) {
					require.ErrorIs(t, err, tc.final)
					require.ErrorContains(t, err, tc.text)
					require.True(t, retry.IsPermanent(err), err)
				}
				requireFinal(try(true))
				for range 2 { // A success starts the two minutes again.
					require.NoError(t, try(false))
					requireOutage(t, try(true))
					for range 3 { // A long pause would start them again too.
						time.Sleep(30 * time.Second)
						requireOutage(t, try(true))
					}
					time.Sleep(30*time.Second - 1)
					requireOutage(t, try(true))
					time.Sleep(time.Nanosecond)
					requireFinal(try(true))
				}
			})
		})
	}
}

func TestATableThatVanishesBeforeTheFirstWriteIsAnOutage(t *testing.T) {
	f := new(freeNames)
	f.fail("UPDATE", errors.New("Error 1146: Table doesn't exist"))
	requireOutage(t, acquire(t.Context(), f.open(t)))
}

func TestARejectedCertificateIsFinalOnlyBeforeTheStoreHasWorked(t *testing.T) {
	f, alert := new(freeNames), errors.New("remote error: tls: unknown certificate authority")
	s := f.open(t)
	f.fail("", alert)
	assert.True(t, retry.IsPermanent(acquire(t.Context(), s)))
	f.fail("", nil)
	require.NoError(t, acquire(t.Context(), s))
	f.fail("", alert)
	requireOutage(t, acquire(t.Context(), s))
}

func TestLeadAndJobsEndAfterTwoMinutesOfRefusedLogins(t *testing.T) {
	for name, run := range map[string]func(context.Context, guard.Name) error{
		"Lead": func(ctx context.Context, n guard.Name) error {
			return guard.Lead(ctx, n, func(context.Context) error { return nil })
		},
		"job.Run": func(ctx context.Context, n guard.Name) error {
			return job.Run(ctx, n, job.Every(time.Second), func(context.Context, time.Time) error { return nil })
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := new(freeNames)
			s := f.open(t)
			require.NoError(t, acquire(t.Context(), s))
			f.fail("", errors.New("Error 1045: Access denied"))
			g, err := guard.New(s)
			require.NoError(t, err)
			defer g.Close(t.Context())
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			began := time.Now()
			require.ErrorContains(t, run(ctx, g.Name("x")), "refused for two minutes: Error 1045", name)
			assert.WithinRange(t, time.Now(), began.Add(2*time.Minute), began.Add(3*time.Minute), name)
		})
	}
}

func TestOnlyANewConnectionCostsAnExtraStatement(t *testing.T) {
	f := new(freeNames)
	s := f.open(t)
	for _, want := range []int32{3, 2, 2} {
		require.NoError(t, acquire(t.Context(), s))
		assert.Equal(t, want, f.statements.Swap(0))
	}
}

func TestAStatementIsSentThreeTimesOnBadConnections(t *testing.T) {
	f := new(freeNames)
	f.fail("SELECT", driver.ErrBadConn)
	requireOutage(t, acquire(t.Context(), f.open(t)))
	assert.EqualValues(t, 6, f.statements.Load(), "each connection gets the settings and the read")
}

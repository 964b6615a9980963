package sqlfence_test

import (
	"context"
	"database/sql"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/fence/sqlfence"
)

// What needs a database is tested in internal/lab/stores/sqlfence.

func TestNewRefusesWhatIsNoPlainNameOfATable(t *testing.T) {
	for _, tc := range []struct {
		dialect sqlfence.Dialect
		table   string
		quoted  string // It is empty if the name is refused.
	}{
		{sqlfence.Postgres, "holdfast_fence", `"holdfast_fence"`},
		{sqlfence.Postgres, "User.Order", `"user"."order"`},
		{sqlfence.MySQL, "shop.Fence2", "`shop`.`Fence2`"},
		{sqlfence.SQLite, "_", "`_`"},
		{sqlfence.SQLite, "", ""},
		{sqlfence.SQLite, "2fast", ""},
		{sqlfence.SQLite, "a.b.c", ""},
		{sqlfence.SQLite, "fence; DROP TABLE orders", ""},
		{sqlfence.SQLite, "fence\n", ""},
		{"oracle", "fence", ""},
		{"", "fence", ""},
	} {
		f, err := sqlfence.New(tc.dialect, tc.table)
		if tc.quoted == "" {
			require.Error(t, err, tc)
			continue
		}
		require.NoError(t, err, tc)
		assert.Contains(t, f.Schema(), "CREATE TABLE IF NOT EXISTS "+tc.quoted+" (")
	}
}

func TestWorkWithoutALockDoesNotReachTheDatabase(t *testing.T) {
	f, err := sqlfence.New(sqlfence.Postgres, "fence")
	require.NoError(t, err)
	err = f.InTx(t.Context(), nil, func(context.Context, *sql.Tx) error { return nil })
	require.ErrorIs(t, err, fence.ErrMissing)
	require.ErrorIs(t, f.Raise(t.Context(), nil), fence.ErrMissing)
}

func TestLeasesAreInPostgreSQL(t *testing.T) {
	for _, tc := range []struct {
		dialect sqlfence.Dialect
		leases  string
		ok      bool
	}{
		{sqlfence.Postgres, "holdfast", true},
		{sqlfence.Postgres, "locks.holdfast", true},
		{sqlfence.Postgres, "", false},
		{sqlfence.Postgres, "holdfast; --", false},
		{sqlfence.MySQL, "holdfast", false},
		{sqlfence.SQLite, "holdfast", false},
	} {
		_, err := sqlfence.New(tc.dialect, "fence", sqlfence.Leases(tc.leases))
		assert.Equal(t, tc.ok, err == nil, "%v: %v", tc, err)
	}
}

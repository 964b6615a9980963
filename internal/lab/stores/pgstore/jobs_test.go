package pgstore_test

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/testenv/listtest"
)

const insertSaved = `INSERT INTO holdfast_saved SELECT unnest($1::text[]), 1, 1, 2 * holdfast_now(), 2 * holdfast_now(), $2`

// filled returns the address of a server with listtest.Values, behind m.
func filled(t testing.TB, m *listtest.Meter, responses, oncePer int) (dsn string) {
	t.Helper()
	dsn = start(t)
	names := map[string][]string{}
	for name, value := range listtest.Values(t, responses, oncePer) {
		names[value] = append(names[value], name)
	}
	for value, names := range names {
		_, err := open(t, dsn).ExecContext(t.Context(), insertSaved, names, value)
		require.NoError(t, err)
	}
	u, err := url.Parse(dsn)
	require.NoError(t, err)
	u.Host = m.Proxy(t, u.Host)
	return u.String()
}

func TestListingJobsTransfersOnlyJobs(t *testing.T) {
	t.Parallel()
	var m listtest.Meter
	dsn := filled(t, &m, 3000, 3000)
	for _, driver := range []string{"pgx", "postgres"} {
		m.Check(t, newStore(t, driver, dsn), 150_000)
	}

	// These are more jobs in a row than one page holds.
	record, _ := listtest.Records(t)
	_, err := open(t, dsn).ExecContext(t.Context(), `UPDATE holdfast_saved SET value = $1 WHERE name LIKE 'once:1__'`, record)
	require.NoError(t, err)
	jobs, err := job.List(t.Context(), newStore(t, "pgx", dsn))
	require.NoError(t, err)
	assert.Len(t, jobs, listtest.Jobs+100)
}

func BenchmarkListJobs(b *testing.B) {
	listtest.Benchmark(b, func(b *testing.B, m *listtest.Meter, responses int) guard.Store {
		b.Helper()
		return newStore(b, "pgx", filled(b, m, responses, 0))
	})
}

package mysqlstore_test

import (
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/testenv/listtest"
)

// saveUnderAll saves a value through the store once, and copies its row to the other names.
func (d database) saveUnderAll(t *testing.T, names []any, value string) {
	t.Helper()
	listtest.Save(t, open(t, d.dsn), names[0].(string), value)
	d.exec(t, `INSERT holdfast (name, version, record, discard) SELECT copies.name, version, record, discard FROM (SELECT ? name`+
		strings.Repeat(" UNION ALL SELECT ?", len(names)-2)+`) copies, holdfast original WHERE original.name = ?`, append(names[1:], names[0])...)
}

func TestListingJobsTransfersOnlyJobs(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		names := map[string][]any{}
		for name, value := range listtest.Values(t, 1500, 1500) {
			names[value] = append(names[value], name)
		}
		for value, names := range names {
			d.saveUnderAll(t, names, value)
		}
		var m listtest.Meter
		config, err := mysql.ParseDSN(d.dsn)
		require.NoError(t, err)
		config.Addr = m.Proxy(t, config.Addr)
		m.Check(t, open(t, config.FormatDSN()), 200_000)
		m.Check(t, open(t, config.FormatDSN()+unusual), 200_000)

		// These are more jobs in a row than one page holds.
		record, _ := listtest.Records(t)
		d.saveUnderAll(t, numbered("job", 300), record)
		jobs, err := job.List(t.Context(), open(t, d.dsn))
		require.NoError(t, err)
		assert.Len(t, jobs, listtest.Jobs+300)
	})
}

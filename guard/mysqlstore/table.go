package mysqlstore

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/base64"
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/cas"
	"github.com/holdfast-go/holdfast/guard/internal/safesql"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/advice"
	"github.com/holdfast-go/holdfast/internal/runs"
)

const (
	now      = `TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6))` // in any time zone
	writable = `(CONCAT(@@read_only) IN ('0', 'OFF') AND NOT @@innodb_read_only)`
	pageSize = 128
	jobStep  = 1000 // the rows that one statement searches for job records

	// identity is NULL on a read-only server. Replication needs each server to have an ID of its own.
	//
	// Source: https://dev.mysql.com/doc/refman/8.4/en/replication-options.html#sysvar_server_id
	identity = `IF(` + writable + `, @@server_id, NULL)`

	// selectRows yields one row even if nothing matches, for the time and the server's state.
	// The columns show whether the table has an inbox. Each use has a LIMIT, which overrides sql_select_limit.
	selectRows = `SELECT ` + now + `, ` + identity + `, @@autocommit, h.* FROM (SELECT 1) one LEFT JOIN `
)

// table is the [cas.Backend]. Text goes into statements as hexadecimal literals, which mean the same
// in every character set and SQL mode. Placeholders can cost a second round trip, so only stored values
// get them; see [arguments].
//
// Writes check autocommit themselves, since they may get another connection than the read did.
type table struct{ *pool }

func (t table) Read(ctx context.Context, name string) (row cas.Row, err error) {
	query := fmt.Sprintf(selectRows+`holdfast h ON name = X'%x' LIMIT 1`, name)
	err = t.queryPrimary(ctx, query, func(rows *sql.Rows, answer *safesql.Answer) error {
		row, err = scan(rows, name, answer)
		return err
	})
	if err == nil && row.Record == nil {
		err = sql.ErrNoRows
	}
	return row, err
}

func (t table) Page(ctx context.Context, after string) (page []cas.Row, next string, err error) {
	return t.pageWhere(ctx, fmt.Sprintf(`name > X'%x'`, after))
}

// holdsJob is the condition for a row with a job record. A saved value is stored in base64 between
// two quotes. The server decodes it only if its first 15 bytes, a whole number of base64 groups, fit.
func holdsJob() string {
	const field = `"saved":{"value":"`
	start := field + base64.StdEncoding.EncodeToString([]byte(runs.Prefix[:len(runs.Prefix)/3*3]))
	return fmt.Sprintf(`LOCATE(X'%x', record) AND LOCATE(X'%x', FROM_BASE64(SUBSTRING_INDEX(SUBSTRING_INDEX(record, X'%x', -1), X'22', 1)))`,
		start, runs.JobMarker, field)
}

// JobPage finds the end of its step first, so that no statement reads a whole table.
func (t table) JobPage(ctx context.Context, after string) (page []cas.Row, next string, err error) {
	var last []byte
	query := fmt.Sprintf(`SELECT MAX(name) FROM (SELECT name FROM holdfast WHERE name > X'%x' ORDER BY name LIMIT %d) step LIMIT 1`, after, jobStep)
	if err := t.query(ctx, query, func(rows *sql.Rows) error { return rows.Scan(&last) }); err != nil {
		return nil, "", err
	}
	// This runs even without a name left, since it is what detects a replica.
	page, next, err = t.pageWhere(ctx, fmt.Sprintf(`name > X'%x' AND name <= X'%x' AND %s`, after, last, holdsJob()))
	if len(page) < pageSize {
		next = string(last)
	}
	return page, next, err
}

// pageWhere returns the first rows that meet a condition, and the last of their names.
func (t table) pageWhere(ctx context.Context, condition string) (page []cas.Row, next string, err error) {
	query := fmt.Sprintf(selectRows+`(SELECT * FROM holdfast WHERE %s ORDER BY name LIMIT %d) h ON TRUE LIMIT %[2]d`, condition, pageSize)
	err = t.queryPrimary(ctx, query, func(rows *sql.Rows, answer *safesql.Answer) error {
		row, err := scan(rows, "", answer)
		if row.Record == nil {
			return err
		}
		page, next = append(page, row), max(next, row.Name)
		return nil
	})
	return page, next, err
}

func scan(rows *sql.Rows, name string, answer *safesql.Answer) (row cas.Row, err error) {
	var micros int64
	var primary sql.NullString
	var autocommit bool
	var stored, version, data []byte
	columns, err := rows.Columns()
	if err != nil {
		return row, err
	}
	known := map[string]*[]byte{"name": &stored, "version": &version, "record": &data, "inbox": &row.Inbox}
	targets := []any{&micros, &primary, &autocommit}
	for _, column := range columns[len(targets):] {
		column = strings.TrimPrefix(strings.ToLower(column), "h.") // The driver's columnsWithAlias adds that.
		targets = append(targets, cmp.Or(known[column], new([]byte)))
		delete(known, column)
	}
	lacksOnlyInbox := len(known) == 1 && known["inbox"] != nil
	switch err = rows.Scan(targets...); {
	case lacksOnlyInbox: // The advice for another layout would be to drop the table, with its job records and tokens.
		return row, storekit.NotSetUp(advice.MySQLUpgrade)
	case len(known) > 0:
		return row, storekit.NotSetUp(fmt.Errorf("%w: it lacks columns", advice.MySQLLayout))
	case err != nil:
		return row, err
	case !primary.Valid: // Its rows may lag, and an administrator could still write them.
		return row, errReadOnly
	case !autocommit:
		return row, errAutocommit
	}
	answer.Server = primary.String
	name = cmp.Or(name, string(stored))
	row.Now = time.UnixMicro(micros).UTC()
	if row.Inbox == nil {
		row.Inbox = []byte{}
	}
	row.Record, err = cas.Decode(name, data, row.Now)
	row.Name, row.Version = name, string(version)
	return row, err
}

// Sweep finds its rows without locking. A DELETE takes no index hint, and a scan would lock every row.
func (t table) Sweep(ctx context.Context) error {
	names := []string{"''"} // The DELETE always runs, so that Diagnose finds a missing right.
	query := fmt.Sprintf(`SELECT name FROM holdfast FORCE INDEX (discard) WHERE discard < %s LIMIT %d`, now, cas.SweepSize)
	err := t.query(ctx, query, func(rows *sql.Rows) error {
		var name []byte
		err := rows.Scan(&name)
		names = append(names, fmt.Sprintf("X'%x'", name))
		return err
	})
	if err == nil {
		_, err = t.exec(ctx, fmt.Sprintf(`DELETE FROM holdfast WHERE @@autocommit AND name IN (%s) AND discard < %s`, strings.Join(names, ","), now))
	}
	return err
}

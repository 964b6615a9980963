package mysqlstore

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/cas"
	"github.com/holdfast-go/holdfast/internal/runs"
)

const (
	now      = `TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6))` // in any time zone
	pageSize = 128
	jobStep  = 1000 // the rows that one statement searches for job records

	// selectRows yields one row even if nothing matches, for the time and the server's state.
	// Each use has a LIMIT, which overrides sql_select_limit.
	selectRows = `SELECT ` + now + `, CONCAT(@@read_only) IN ('0', 'OFF') AND NOT @@innodb_read_only, @@autocommit,
		name, version, record, COALESCE(reserved, 0), COALESCE(priority, 0), departed FROM (SELECT 1) one LEFT JOIN `
)

// table is the [cas.Backend]. Text goes into statements as hexadecimal literals, which mean the same
// in every character set and SQL mode. Placeholders would cost a second round trip.
//
// Writes check autocommit themselves, since they may get another connection than the read did.
type table struct{ *pool }

func (t table) Read(ctx context.Context, name string) (row cas.Row, err error) {
	err = t.query(ctx, fmt.Sprintf(selectRows+`holdfast ON name = X'%x' LIMIT 1`, name), func(rows *sql.Rows) error {
		row, err = scan(rows, name)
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
	query := fmt.Sprintf(selectRows+`(SELECT * FROM holdfast WHERE %s ORDER BY name LIMIT %d) page ON TRUE LIMIT %[2]d`, condition, pageSize)
	err = t.query(ctx, query, func(rows *sql.Rows) error {
		row, err := scan(rows, "")
		if row.Record == nil {
			return err
		}
		page, next = append(page, row), max(next, row.Name)
		return nil
	})
	return page, next, err
}

func scan(rows *sql.Rows, name string) (row cas.Row, err error) {
	var micros, reserved int64
	var writable, autocommit bool
	var stored, version, data []byte
	switch err = rows.Scan(&micros, &writable, &autocommit, &stored, &version, &data, &reserved, &row.Priority, &row.Departed); {
	case err != nil:
		return row, err
	case !writable: // Its rows may lag, and an administrator could still write them.
		return row, errors.New("the server is read-only, as a replica is; connect to the primary")
	case !autocommit:
		return row, errAutocommit
	}
	name = cmp.Or(name, string(stored))
	row.Now, row.Reserved = time.UnixMicro(micros).UTC(), time.Duration(reserved-micros)*time.Microsecond
	row.Record, err = cas.Decode(name, data, row.Now)
	row.Name, row.Version = name, string(version)
	return row, err
}

func (t table) Write(ctx context.Context, row cas.Row, data []byte) (string, error) {
	// An idle row stays for one to two hours. The rounding spares most writes a change of the index.
	set := fmt.Sprintf(`record = X'%x', reserved = 0, discard = %d`, data, row.IdleFrom().Truncate(time.Hour).Add(2*time.Hour).UnixMicro())
	set += fmt.Sprintf(`, departed = SUBSTRING(departed, %d)`, len(row.Departed)+1)
	if row.Version == "" {
		return t.change(ctx, "INSERT", fmt.Sprintf(`%s, name = X'%x'`, set, row.Name))
	}
	return t.change(ctx, "UPDATE", fmt.Sprintf(`%s WHERE @@autocommit AND name = X'%x' AND version = X'%x'`, set, row.Name, row.Version))
}

func (t table) Reserve(ctx context.Context, name string, p cas.Priority, d time.Duration) (string, error) {
	return t.change(ctx, "UPDATE", fmt.Sprintf(
		`reserved = %[1]s + %[2]d, priority = %[3]d WHERE @@autocommit AND name = X'%[4]x' AND (priority < %[3]d OR reserved - %[1]s NOT BETWEEN 1 AND %[5]d)`,
		now, d.Microseconds(), p, name, cas.MaxReservation.Microseconds()))
}

func (t table) Depart(ctx context.Context, name string, notes []byte) (bool, error) {
	return t.exec(ctx, fmt.Sprintf(
		`UPDATE holdfast SET departed = CONCAT(COALESCE(departed, X'20'), X'%x') WHERE @@autocommit AND name = X'%x' AND COALESCE(LENGTH(departed), 0) < %d`,
		notes, name, cas.MaxDeparted-len(notes)))
}

// change gives a row a random version, since a counter would start again after a deletion.
func (t table) change(ctx context.Context, verb, rest string) (string, error) {
	version := rand.Text()
	if changed, err := t.exec(ctx, fmt.Sprintf(`%s holdfast SET version = X'%x', %s`, verb, version, rest)); !changed {
		return "", err
	}
	return version, nil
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

package mysqlstore

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/cas"
)

// maxNotes limits the notes that wait in an inbox; holders get twice that room. Further calls only try again.
// Each note moves the row within its page, and MySQL then copies the locks of all statements that wait for
// the row. Without a limit, 160 callers at once kept it busy for more than ten seconds.
const maxNotes = 16

// pendingNotes counts them by a text that JSON would escape within a string.
var pendingNotes = fmt.Sprintf(`(LENGTH(inbox) - LENGTH(REPLACE(inbox, X'%x', X'%x')))`, `"calls":`, `"calls"`)

// These are the results of a write that has a note.
const (
	swapped      = 1
	lostToLegacy = 2
)

type assignment struct{ column, value string }

// newVersion is random, since a counter would start again after a deletion.
func (t table) newVersion() string { return t.versionPrefix + rand.Text()[len(t.versionPrefix):] }

// discard keeps an idle row for one to two hours. The rounding spares most writes a change of the index.
func discard(row cas.Row) int64 {
	return row.IdleFrom().Truncate(time.Hour).Add(2 * time.Hour).UnixMicro()
}

// Write creates a row with row.Inbox, unless the name has one or the statement is late. Package cas changes one with WriteOrPost.
//
// ON DUPLICATE KEY UPDATE could post a note after a conflict, but with the driver's clientFoundRows it can report one as a success.
func (t table) Write(ctx context.Context, row cas.Row, data []byte) (string, error) {
	var args arguments
	version, record := t.newVersion(), args.expression(data, row.HasValue())
	columns, values := `name, version, record, discard`, fmt.Sprintf(`X'%x', X'%x', %s, %d`, row.Name, version, record, discard(row))
	if row.Inbox != nil {
		columns, values = columns+`, inbox`, fmt.Sprintf(`%s, X'%x'`, values, row.Inbox)
	}
	done, err := t.exec(ctx, fmt.Sprintf(`INSERT holdfast (%s) SELECT %s FROM DUAL WHERE @@autocommit AND %s <= %d`,
		columns, values, now, row.Now.Add(cas.CreateWithin).UnixMicro()), args...)
	if !done.changed {
		return "", err
	}
	return version, nil
}

// WriteOrPost needs one statement for either outcome, which LAST_INSERT_ID passes to the client. A server
// evaluates the assignments in order or all at once, depending on its mode, so the version comes last.
//
// Source: https://dev.mysql.com/doc/refman/8.4/en/information-functions.html#function_last-insert-id
func (t table) WriteOrPost(ctx context.Context, row cas.Row, data []byte, p cas.Post) (string, error) {
	if row.Version == "" {
		row.Inbox = p.Receipts
		return t.Write(ctx, row, data)
	}
	version, began := t.newVersion(), time.Now()
	wins := fmt.Sprintf(`version = X'%x'%s`, row.Version, t.unreserved(row))
	var args arguments
	record := args.expression(data, row.HasValue())
	var set strings.Builder
	for _, a := range append(legacyColumns(row), assignment{"record", record}, assignment{"discard", fmt.Sprint(discard(row))}) {
		fmt.Fprintf(&set, `%s = IF(%s, %s, %[1]s), `, a.column, wins, a.value)
	}
	if row.Inbox != nil { // CONCAT_WS skips a NULL.
		room := maxNotes
		if !p.Until.IsZero() {
			room *= 2
		}
		fmt.Fprintf(&set, `inbox = IF(%s, CONCAT_WS(X'', X'%x', SUBSTRING(inbox, %d)), IF(%s >= %d, inbox, CONCAT_WS(X'', inbox, %s))), `,
			wins, p.Receipts, len(row.Inbox)+1, pendingNotes, room, args.expression(p.Note, p.NoteHasValue))
	}
	condition := ""
	if p.Note == nil {
		condition = ` AND ` + wins
	}
	done, err := t.exec(ctx, fmt.Sprintf(
		`UPDATE holdfast SET %sversion = IF(LAST_INSERT_ID(IF(%s, %d, IF(%s, %d, 0))) = %[3]d, X'%[6]x', version) WHERE @@autocommit AND name = X'%x'%s`,
		&set, wins, swapped, legacyVersion, lostToLegacy, version, row.Name, condition), args...)
	switch {
	case err != nil:
		return "", err
	case done.changed && (p.Note == nil || done.id == swapped):
		t.losing.Delete(row.Name)
		return version, nil
	case ignoresInbox(row) || done.id == lostToLegacy:
		return "", t.reserve(ctx, row.Name, p, time.Since(began))
	}
	return "", nil
}

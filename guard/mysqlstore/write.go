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

// newVersion is random, since a counter would start again after a deletion. It begins with "+", because a replica of
// ae8f80cb would otherwise reserve the row and pause after each write that it loses.
func newVersion() string { return "+" + rand.Text()[1:] }

// discard keeps an idle row for one to two hours. The rounding spares most writes a change of the index.
func discard(row cas.Row) int64 {
	return row.IdleFrom().Truncate(time.Hour).Add(2 * time.Hour).UnixMicro()
}

// Write creates a row with row.Inbox, unless the name has one or the statement is late. Package cas changes one with WriteOrPost.
//
// ON DUPLICATE KEY UPDATE could post a note after a conflict, but with the driver's clientFoundRows it can report one as a success.
func (t table) Write(ctx context.Context, row cas.Row, data []byte) (string, error) {
	var args arguments
	version, record := newVersion(), args.expression(data, row.HasValue())
	done, err := t.exec(ctx, fmt.Sprintf(
		`INSERT holdfast (name, version, record, discard, inbox) SELECT X'%x', X'%x', %s, %d, X'%x' FROM DUAL WHERE @@autocommit AND %s <= %d`,
		row.Name, version, record, discard(row), row.Inbox, now, row.Now.Add(cas.CreateWithin).UnixMicro()), args...)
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
	version := newVersion()
	wins := fmt.Sprintf(`version = X'%x'`, row.Version)
	room := maxNotes
	if p.ByHolder {
		room *= 2
	}
	var args arguments
	record := args.expression(data, row.HasValue())
	note := args.expression(p.Note, p.NoteHasValue)
	// CONCAT_WS skips a NULL.
	inboxAfterWin := fmt.Sprintf(`CONCAT_WS(X'', X'%x', SUBSTRING(inbox, %d))`, p.Receipts, len(row.Inbox)+1)
	inboxAfterLoss := fmt.Sprintf(`IF(%s >= %d, inbox, CONCAT_WS(X'', inbox, %s))`, pendingNotes, room, note)
	assignments := []string{
		fmt.Sprintf(`record = IF(%s, %s, record)`, wins, record),
		fmt.Sprintf(`discard = IF(%s, %d, discard)`, wins, discard(row)),
		fmt.Sprintf(`inbox = IF(%s, %s, %s)`, wins, inboxAfterWin, inboxAfterLoss),
		fmt.Sprintf(`version = IF(LAST_INSERT_ID(%s), X'%x', version)`, wins, version),
	}
	statement := fmt.Sprintf(`UPDATE holdfast SET %s WHERE @@autocommit AND name = X'%x'`, strings.Join(assignments, ", "), row.Name)
	if p.Note == nil {
		statement += ` AND ` + wins
	}
	done, err := t.exec(ctx, statement, args...)
	onlyPosted := p.Note != nil && done.id == 0
	if err != nil || !done.changed || onlyPosted {
		return "", err
	}
	return version, nil
}

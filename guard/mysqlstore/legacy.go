package mysqlstore

import (
	"context"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"net/url"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/cas"
)

// This file serves a rolling deploy from release 721cc7e, whose processes ignore the inbox and whose table
// has none. They reserve a row that they keep losing, and leave by a note in the column departed.
// Safety needs none of this.

const (
	// versionMark begins each version except those that 721cc7e writes.
	versionMark = "+"

	// legacyVersion is true if a process of 721cc7e has written the row last.
	legacyVersion = `LEFT(version, 1) <> X'2b'`

	// reserved is true while a reservation stands. One of more than 3 s is void, since the clock was set back.
	reserved = `reserved - ` + now + ` BETWEEN 1 AND 3000000`

	urgentPriority = 32
)

// ignoresInbox reports whether the last writer of row, and so perhaps the next, applies no notes.
func ignoresInbox(row cas.Row) bool {
	return row.Inbox == nil || !strings.HasPrefix(row.Version, versionMark)
}

// unreserved returns the condition under which this process may write row. A reservation changes the version.
func (t table) unreserved(row cas.Row) string {
	if !ignoresInbox(row) || strings.HasPrefix(row.Version, t.versionPrefix) {
		return ""
	}
	return ` AND NOT (` + reserved + `)`
}

// reserve follows a write that took that long to lose, and makes writers that ignore the inbox yield until the next
// write. The priority rises each time that the process's wait for the row doubles. Urgent renewals come first, by deadline.
func (t table) reserve(ctx context.Context, name string, p cas.Post, took time.Duration) error {
	since, losing := t.losing.Get(name)
	if !losing {
		since = time.Now().Add(-took)
	}
	waited, left, length := time.Since(since), time.Until(p.Until), min(200*time.Millisecond+4*took, 3*time.Second)
	t.losing.Put(name, since, 2*length)
	priority := min(1+bits.Len64(uint64(waited/(8*time.Millisecond))), urgentPriority-1)
	if left > 0 && left < max(waited*3/2, 10*took) { // A renewal begins with two thirds of the TTL left, so this is at two fifths.
		priority, length = urgentPriority+bits.LeadingZeros64(uint64(left)), min(length, left)
	}
	done, err := t.exec(ctx, fmt.Sprintf(
		`UPDATE holdfast SET version = X'%x', reserved = %s + %d, priority = %d WHERE @@autocommit AND name = X'%x' AND (priority < %[4]d OR NOT (%[6]s))`,
		t.newVersion(), now, length.Microseconds(), priority, name, reserved))
	if err == nil && !done.changed { // Another's reservation stands, and the caller will try again at once.
		time.Sleep(time.Millisecond + rand.N(1+min(waited/4, 50*time.Millisecond)))
	}
	return err
}

// applyDepartures makes the record reflect the notes in row.Object.
func applyDepartures(row cas.Row) {
	for note := range strings.FieldsSeq(string(row.Object)) {
		if owner, err := url.QueryUnescape(note); err == nil {
			row.Dismiss(owner, row.Now)
		}
	}
}

// legacyColumns returns what a write of row assigns. It compares the departures that it removes, because
// a release without a read has those of the write before.
func legacyColumns(row cas.Row) []assignment {
	set := []assignment{{"reserved", "0"}}
	if n := len(row.Object); n > 0 {
		set = append(set, assignment{"departed", fmt.Sprintf(`IF(LEFT(departed, %d) = X'%x', SUBSTRING(departed, %d), departed)`, n, row.Object, n+1)})
	}
	return set
}

package cas

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// A write that loses its race appends its calls to the row's inbox as a note, and every writer applies the
// notes before its own calls. So the second write after a note contains it, whoever makes that write.
//
//   - The caller reads its answer from the stored record, so a lease counts only once a compare-and-swap
//     has stored it. If its lease was over, the writer leaves the reason in the inbox.
//   - A version defeats a late write, but not a late note. So each process numbers its attempts, and each
//     write stores a receipt with the highest number of its process.
//   - A note expires after a second plus a few round trips, unless it is a release. A process that is
//     killed just after it has posted an acquisition can therefore get the name, as if its write had won. A
//     waiter's note only joins the queue.
//   - The inbox takes only 16 notes, or 32 from holders. With each note MySQL copies the locks of all
//     statements that wait for the row, which stalls a large crowd for seconds.
//   - The first attempt of a Try is not posted, nor one with a value of 4 KiB or more, nor a Try during a pause.
//     If the time of a Try ends during a race, it is refused if another process has held the name since it began.
//   - Waiters avoid writes that would only keep the row busy; see yield.go and pause.go.

// maxNoteLife bounds the life of a note. A receipt lasts that long, so it outlives all that it voids.
const maxNoteLife = storekit.CallLimit

// note is a line of an inbox: the calls of a write that lost its race. Without calls it is a receipt,
// which voids the notes of its process up to Seq. Each write leaves one for its own process and for
// the notes that it applies. So no note is applied twice, or after a later call of its process.
type note struct {
	From  string    `json:"from"`
	Seq   int64     `json:"seq"`
	Read  time.Time `json:"read,omitzero"` // the store's time at the read before the lost write
	Until time.Time `json:"until"`
	Calls []call    `json:"calls,omitempty"`
	Lost  string    `json:"lost,omitzero"` // It is set in the receipt for one call that found its lease over.
}

type inbox struct {
	receipts map[string]note // by process, or by the key of a call
	notes    []note
}

func decodeInbox(row Row) inbox {
	in := inbox{receipts: map[string]note{}}
	for line := range bytes.Lines(row.Inbox) {
		switch n := new(note); {
		case json.Unmarshal(line, n) != nil:
		case len(n.Calls) > 0:
			in.notes = append(in.notes, *n)
		case row.Now.Before(n.Until):
			in.receipts[n.From] = *n
		}
	}
	return in
}

// apply carries out the notes on row. A release does not expire, since its process may have exited.
func (in inbox) apply(row Row) {
	for _, n := range in.notes {
		for _, c := range n.Calls {
			if n.Seq <= in.receipts[n.From].Seq || c.Verb != verbRelease && !row.Now.Before(n.Until) {
				continue
			}
			if c.Verb == verbRelease { // Its cool-down has begun with the read.
				c.TTL = max(c.TTL-max(row.Now.Sub(n.Read), 0), 0)
			}
			if lost, ok := errors.AsType[*guard.LostError](c.apply(row.Record, row.Now).err); ok {
				key := callKey(n.From, n.Seq, &c)
				in.receipts[key] = note{From: key, Until: row.Now.Add(maxNoteLife), Lost: lost.Reason}
			}
		}
		in.acknowledge(n.From, n.Seq, row.Now)
	}
}

// dismissLeavers removes from row the owners that have posted their abandonment, and may have exited since.
func (in inbox) dismissLeavers(row Row) {
	for _, n := range in.notes {
		for _, c := range n.Calls {
			if c.isAbandonment() {
				row.Dismiss(c.Owner, row.Now)
			}
		}
	}
}

func callKey(from string, seq int64, c *call) string {
	return fmt.Sprintf("%s/%d/%s/%s/%d", from, seq, c.Verb, c.Owner, c.Token)
}

func (in inbox) acknowledge(from string, seq int64, now time.Time) {
	in.receipts[from] = note{From: from, Seq: max(seq, in.receipts[from].Seq), Until: now.Add(maxNoteLife)}
}

func encodeNotes(notes ...note) []byte {
	var lines bytes.Buffer
	for _, n := range notes {
		_ = json.NewEncoder(&lines).Encode(n) //nolint:errchkjson // Only a year above 9999 could fail, and the record has the same time.
	}
	return lines.Bytes()
}

package cas

import (
	"bytes"
	"encoding/json"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// maxNoteLife bounds the life of a note. A receipt lasts that long, so it outlives all that it voids.
const maxNoteLife = storekit.CallLimit

// note is a line of an inbox: the calls of a write that lost its race. Without calls it is a receipt,
// which voids the notes of its process up to Seq. Each write leaves one for its own process and for
// the notes that it applies. So no note is applied twice, or after a later call of its process.
type note struct {
	From  string    `json:"from"`
	Seq   int64     `json:"seq"`
	Until time.Time `json:"until"`
	Calls []call    `json:"calls,omitempty"`
}

type inbox struct {
	receipts map[string]note // by process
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
			if n.Seq > in.receipts[n.From].Seq && (row.Now.Before(n.Until) || c.Verb == verbRelease) {
				c.apply(row.Record, row.Now)
			}
		}
		in.acknowledge(n.From, n.Seq, row.Now)
	}
}

func (in inbox) acknowledge(from string, seq int64, now time.Time) {
	in.receipts[from] = note{From: from, Seq: max(seq, in.receipts[from].Seq), Until: now.Add(maxNoteLife)}
}

func encodeNotes(notes ...note) []byte {
	var lines bytes.Buffer
	for _, n := range notes {
		_ = json.NewEncoder(&lines).Encode(n) // Only a year above 9999 could fail, and the record has the same time.
	}
	return lines.Bytes()
}

package cas

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/record"
)

// The writes to a row take turns on the server, and each takes a commit. If every waiter has one on its way,
// the first waiter cannot claim the name within its turn, and nobody is served. So a process pauses when it has
// lost a write or found the queue full. Its waiters go on reading the name, and write only what cannot wait;
// see yield.go. A grant ends the pause.

const (
	// usualPause is what each process in the crowd adds to the longest pause. Together they then try to join the
	// queue about 100 times a second, however many they are.
	usualPause = 25 * time.Millisecond

	// giveUpFactor lengthens the pause after a waiter has given up. Callers with short waits otherwise fill the
	// time of the row by joining and leaving the queue. It was chosen in the model, with writes of 5 and 10 ms.
	giveUpFactor = 4

	maxPause = 10 * time.Second

	smallFleet = 16 // An inbox has room for the notes of this many waiters.
)

// writePause is a random time that grows with the crowd. Its length is taken from each new row, because a
// burst of processes shows there only by degrees.
type writePause struct {
	perProcess time.Duration
	exempt     int // This many processes of the crowd do not count.

	began time.Time
	share float64 // It is the random part of the longest pause, from 0 to 1.
}

// pauseAfterLoss follows a write that has spent that long on the server and lost. A small fleet keeps its
// order and does not pause, unless the write was slow enough to endanger a turn. The calls of holders cause none.
func (u *update) pauseAfterLoss(onServer time.Duration) {
	// Quick writes pause for less than usual. A long wait was mostly spent behind other writes, so only a part counts.
	p := writePause{perProcess: max(min(2*onServer, usualPause), onServer/8, 0)}
	if onServer < record.Turn/2 {
		p.exempt = smallFleet
	}
	switch {
	case u.store.poster == nil:
	case slices.ContainsFunc(u.ops, (*operation).isAbandonment):
		p.perProcess *= giveUpFactor
		u.store.startPause(u.name, p)
	case slices.ContainsFunc(u.ops, (*operation).isAcquisition):
		u.store.startPause(u.name, p)
	}
}

// startPause replaces the pause of this process for a name.
func (s *Store) startPause(name string, p writePause) {
	p.began, p.share = time.Now(), rand.Float64()
	s.pauses.Put(name, p, maxPause)
}

// pauseLeft returns how much longer this process pauses for the name of row, or zero. A row without an inbox
// has no pause, since a loser can only get its call applied by writing again.
func (s *Store) pauseLeft(row Row) time.Duration {
	p, recent := s.pauses.Get(row.Name)
	if !recent || row.Inbox == nil {
		return 0
	}
	longest := min(time.Duration(crowdSize(row)-p.exempt)*p.perProcess, maxPause)
	return max(time.Duration(p.share*float64(longest))-time.Since(p.began), 0)
}

// crowdSize estimates how many processes compete for row. Each recent writer has a receipt in its inbox, and
// in a burst the first ones have a note.
func crowdSize(row Row) int {
	notes := bytes.Count(row.Inbox, []byte(`"calls":`))
	receipts := bytes.Count(row.Inbox, []byte("\n")) - notes
	return max(receipts, notes, len(row.Queue))
}

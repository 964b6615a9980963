package lockpage

import (
	"context"
	"time"

	"github.com/holdfast-go/holdfast/guard"
)

// A scan makes the server look at all its names, so the pause after it grows with what it has cost.
const (
	minScanPause    = 5 * time.Second
	pausePerEntry   = 6 * time.Millisecond // a minute for 10,000 locks or jobs
	scanPauseFactor = 30                   // times the duration of the scan
	maxLockPause    = 30 * time.Second
	maxScan         = 10_000 // holders of a scan
)

// pacer says when the next scan is due.
type pacer struct {
	next time.Time
	took time.Duration // by the last scan
}

func (p *pacer) isDue() bool { return !time.Now().Before(p.next) }

// finished begins the pause after a scan. One slow scan may have met an outage, so it takes two
// in a row to lengthen the pause.
func (p *pacer) finished(began time.Time, entries int, longestPause time.Duration) {
	took := time.Since(began)
	pause := max(minScanPause, pausePerEntry*time.Duration(entries), scanPauseFactor*min(took, p.took))
	p.next, p.took = time.Now().Add(min(pause, longestPause)), took
}

// lockScan is how the last search for held locks went.
type lockScan struct {
	at      time.Time
	err     error
	tooMany bool // It has stopped at maxScan.
}

// scanIfDue searches the store for held locks, and forgets those that it no longer has.
func (ls *looks) scanIfDue(ctx context.Context) {
	if !ls.scans.isDue() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, lookLimit)
	defer cancel()
	v := &ls.survey
	began, holders := time.Now(), 0
	listed := map[string][]*holder{}
	err := ls.store.List(ctx, func(s guard.State) bool { // What was found before an error is good.
		listed[s.Name] = append(listed[s.Name], newHolder(s, time.Now()))
		holders++
		return holders < maxScan
	})
	ls.scans.finished(began, holders, maxLockPause)
	v.answers = v.afterScan(listed, err != nil)
	v.scan = lockScan{at: began, err: err, tooMany: holders >= maxScan}
}

// afterScan returns the answers for the listed locks, and the earlier ones that still say more than the scan.
func (v *survey) afterScan(listed map[string][]*holder, hasFailed bool) map[string]answer {
	next := make(map[string]answer, len(listed))
	for name, holders := range listed {
		next[name] = v.answer(name).withHolders(holders, holders[0].seen)
	}
	for name, a := range v.answers {
		_, isListed := listed[name]
		isNewlyTaken := isListed && !a.isTaken()
		wasMissed := hasFailed && !isListed && a.isTaken()
		switch {
		case v.isInspected(a) && !isNewlyTaken: // A scan has no queue, and may have only one of several holders.
			next[name] = a
		case wasMissed && len(next) < maxScan:
			next[name] = a
		}
	}
	return next
}

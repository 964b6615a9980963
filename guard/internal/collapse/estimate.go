package collapse

import (
	"slices"
	"time"
)

const (
	// recentHolds is enough to include the slower kinds of work, and few enough to follow a change.
	recentHolds = 16

	// A hold is an outlier beyond this multiple of the median. Leaving time for each such call would cost many quick
	// ones their turn.
	outlierFactor = 10

	// missesInARow show that the work has become slower. Fewer may be calls that hang, and more time would only let
	// those block the lock for longer.
	missesInARow = 8
)

// estimate is how much time a call should have left when its work begins.
type estimate struct {
	holds  [recentHolds]time.Duration // They are those of work that has ended in time, in no order.
	added  int64                      // It counts all holds so far.
	misses int                        // This many holders in a row were cut although they had the estimated time.
}

// duration returns the longest recent hold that is no outlier, and a quarter more for the release and for a response
// to reach its client.
func (e *estimate) duration() time.Duration {
	if e.added == 0 {
		return 0
	}
	holds := e.holds
	sorted := holds[:min(e.added, recentHolds)]
	slices.Sort(sorted)
	limit := outlierFactor * sorted[len(sorted)/2]
	usual, _ := slices.BinarySearch(sorted, limit+1)
	longest := sorted[usual-1]
	return longest + longest/4
}

func (e *estimate) addHold(held time.Duration) {
	e.holds[e.added%recentHolds] = held
	e.added++
	e.misses = 0
}

// addCut learns that a holder has not finished in the time that it had left. That does not show how long the work
// takes now, so the estimate doubles until some finishes.
func (e *estimate) addCut(left time.Duration) {
	if left <= e.duration() {
		return
	}
	e.misses++
	if e.misses < missesInARow {
		return
	}
	for range recentHolds {
		e.addHold(2 * left)
	}
}

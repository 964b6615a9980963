package jobyear_test

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// event is a line of the story that is printed with a fault.
type event struct {
	at   time.Time
	text string
}

const stamp = "Jan _2 15:04:05"

func (w *world) note(format string, args ...any) {
	w.journal = append(w.journal, event{w.now(), fmt.Sprintf(format, args...)})
}

// check ends the test unless ok, and prints what happened around the time of the fault.
func (w *world) check(ok bool, at time.Time, format string, args ...any) {
	if ok {
		return
	}
	w.Helper()
	events := slices.Clone(w.journal)
	w.mu.Lock()
	for _, e := range w.history {
		events = append(events, event{e.seen, "  seen: " + e.String()})
	}
	w.mu.Unlock()
	slices.SortStableFunc(events, func(a, b event) int { return a.at.Compare(b.at) })
	i, _ := slices.BinarySearchFunc(events, at, func(e event, t time.Time) int { return e.at.Compare(t) })
	var story strings.Builder
	for _, e := range events[max(0, i-12):min(len(events), i+8)] {
		fmt.Fprintf(&story, "\n%s %s", e.at.Format(stamp), e.text)
	}
	w.Fatalf("%s UTC: %s%s", at.Format(stamp), fmt.Sprintf(format, args...), &story)
}

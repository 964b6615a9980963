package etcdstore

import (
	"slices"
	"time"
)

// mark says that etcd had reached a revision at some time. That time counts only by this process's monotonic clock.
type mark struct {
	revision int64
	reached  time.Time
}

// storedMark is a mark on its way to another process. It has an age in place of the time, so that no wall clock matters.
// While it is stored the age stands still, and it can therefore only be too low.
type storedMark struct {
	Revision int64
	Age      int64 // in seconds
}

// timeline proves how old a revision is, which etcd does not record. Its times and its revisions both rise.
type timeline []mark

func loadTimeline(stored []storedMark) timeline {
	t := make(timeline, len(stored))
	for i, m := range stored {
		t[i] = mark{m.Revision, time.Now().Add(-time.Duration(m.Age) * time.Second)}
	}
	return t
}

func (t timeline) stored() []storedMark {
	stored := make([]storedMark, len(t))
	for i, m := range t {
		stored[i] = storedMark{m.revision, int64(time.Since(m.reached) / time.Second)}
	}
	return stored
}

// minAge returns a time that has certainly passed since the write with that revision.
func (t timeline) minAge(revision int64) time.Duration {
	for _, m := range t {
		if m.revision >= revision {
			return time.Since(m.reached)
		}
	}
	return 0
}

// mergeTimelines combines what the timelines prove, and adds that etcd has reached revision now. It ignores a timeline with a
// higher revision, which is from before a restore.
func mergeTimelines(revision int64, timelines ...timeline) timeline {
	marks := timeline{{revision, time.Now()}}
	for _, t := range timelines {
		if !slices.ContainsFunc(t, func(m mark) bool { return m.revision > revision }) {
			marks = append(marks, t...)
		}
	}
	slices.SortFunc(marks, func(a, b mark) int { return a.reached.Compare(b.reached) })
	var merged timeline
	for _, m := range marks {
		merged = merged.extendedBy(m)
	}
	return merged
}

// extendedBy adds a mark that is no older than those of t, unless it proves nothing new. It replaces the last mark if the one
// before that is at most half as old again as m. So minAge loses at most a third, and a year takes fewer than 100 marks.
func (t timeline) extendedBy(m mark) timeline {
	n := len(t)
	switch {
	case n > 0 && m.revision <= t[n-1].revision:
		return t
	case n > 1 && 2*time.Since(t[n-2].reached) <= 3*time.Since(m.reached):
		return append(t[:n-1], m)
	}
	return append(t, m)
}

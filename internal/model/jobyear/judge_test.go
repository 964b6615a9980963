package jobyear_test

import (
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard/job"
)

type span struct{ from, to time.Time }

// within reports whether one of the spans, extended by slack, lasts from one time to the other.
func within(spans []span, slack time.Duration, from, to time.Time) bool {
	return slices.ContainsFunc(spans, func(s span) bool { return !from.Before(s.from) && !to.After(s.to.Add(slack)) })
}

type entryKey struct {
	due, began time.Time
	token      fence.Token
}

// readHistory has to be called before 20 more entries are recorded.
func (w *world) readHistory() {
	info, err := job.Status(w.Context(), w.operator)
	require.NoError(w, err)
	for _, a := range info.Runs {
		if !a.Manual {
			w.history[entryKey{a.Due, a.Began, a.Token}] = a
		}
	}
}

// entries sorts the history by due time. It fails for anything that was not due.
func (w *world) entries() map[time.Time][]job.Attempt {
	index := func(due time.Time) int {
		i, found := slices.BinarySearchFunc(w.expected, due, time.Time.Compare)
		require.True(w, found, "%v is no due time", due)
		return i
	}
	for due := range w.calls {
		index(due)
	}
	byDue := map[time.Time][]job.Attempt{}
	for _, a := range w.history {
		first, last := index(a.Due), index(a.Due)
		if a.State == job.Missed {
			first = index(a.FirstDue)
			require.Equal(w, last-first+1, a.Missed, "%+v", a)
		}
		for _, due := range w.expected[first : last+1] {
			byDue[due] = append(byDue[due], a)
		}
	}
	return byDue
}

func (w *world) judge() {
	slices.SortFunc(w.expected, time.Time.Compare)
	w.expected = slices.Compact(w.expected)
	entries, outcomes, repeated := w.entries(), map[job.State]int{}, 0
	for i, due := range w.expected {
		attempts, calls, start := entries[due], w.calls[due], due.Add(-w.lead())
		require.NotEmpty(w, attempts, "%v is not recorded", due)
		slices.SortFunc(attempts, func(a, b job.Attempt) int { return a.Number - b.Number })
		outcome := attempts[len(attempts)-1].State
		outcomes[outcome]++
		repeated += min(1, len(attempts)-1)
		if outcome == job.Missed {
			require.Len(w, attempts, 1, "%v is counted twice", due)
			require.Empty(w, calls, "%v ran, and is recorded as missed", due)
			require.True(w, i+1 < len(w.expected) && within(w.blocked, recovery, start, w.expected[i+1]),
				"%v is missed, although it could have begun before the next due time", due)
			continue
		}
		w.judgeAttempts(due, w.expected[i+1:], attempts, calls)
		if !within(w.disturbed, 0, start, start) {
			require.Len(w, calls, 1, "%v", due)
			require.NotEqual(w, job.Dead, outcome, "%v", due)
			require.WithinDuration(w, start, calls[0].began, time.Second)
		}
		for _, c := range calls {
			require.True(w, c.began.Sub(start) <= recovery || within(w.blocked, recovery, start.Add(runLength), c.began),
				"%v begins as late as %v", due, c.began)
		}
	}
	w.Logf("%d due times, %d incidents, %d repeated, outcomes %v", len(w.expected), len(w.disturbed), repeated, outcomes)
	if len(w.disturbed) > 5*len(incidents) {
		require.Len(w, outcomes, 4, "the incidents should cause every outcome")
	}
}

func (w *world) judgeAttempts(due time.Time, later []time.Time, attempts []job.Attempt, calls []call) {
	limit := 3
	if w.atMostOnce {
		limit = 1
	}
	counted := 0
	for i, a := range attempts {
		// An orderly stop before the next due time does not count.
		if w.atMostOnce || !a.Stopped || len(later) > 0 && !a.Ended.Before(later[0]) {
			counted++
		}
		require.LessOrEqual(w, counted, limit, "%v begins too often", due)
		require.True(w, !a.Stopped || len(calls) > 0 && calls[0].stopped, "no stop has interrupted %+v", a)
		require.Equal(w, i+1, a.Number, "%+v", attempts)
		want := []job.State{job.Dead} // Any outcome may have been lost with its process.
		if len(calls) > 0 && calls[0].token == a.Token {
			if calls[0].err == nil {
				want = append(want, job.Succeeded)
			} else if a.Error == errWork.Error() {
				want = append(want, job.Failed)
			}
			calls = calls[1:]
		}
		require.Contains(w, want, a.State, "%+v", attempts)
		require.Equal(w, a.State == job.Dead && counted < limit, a.Number < len(attempts),
			"an attempt is repeated if and only if it was interrupted: %+v", attempts)
	}
	require.Empty(w, calls, "a call for %v is not recorded", due)
}

package jobyear_test

import (
	"slices"
	"time"
	_ "time/tzdata"
)

// All due times and zone offsets in this package are multiples of grid.
const grid = 15 * time.Minute

// rule is a cron expression, and its meaning written out by hand. An empty list matches everything.
type rule struct {
	cron        string
	minute      int
	hours, days []int
	weekdays    bool
}

func (r rule) matches(wall time.Time) bool {
	weekend := wall.Weekday() == time.Saturday || wall.Weekday() == time.Sunday
	return wall.Minute() == r.minute && !(r.weekdays && weekend) &&
		(r.hours == nil || slices.Contains(r.hours, wall.Hour())) &&
		(r.days == nil || slices.Contains(r.days, wall.Day()))
}

// dueTimes shares no code with package job. It watches the local clock from start to end, and finds
// a time of day due when the clock first shows or passes it. Hourly rules are due whenever they match.
func (r rule) dueTimes(zone *time.Location, start, end time.Time) (list []time.Time) {
	wall := func(t time.Time) time.Time {
		_, offset := t.In(zone).Zone()
		return t.Add(time.Duration(offset) * time.Second)
	}
	t := start.UTC().Truncate(grid)
	highest := wall(t)
	for t = t.Add(grid); t.Before(end); t = t.Add(grid) {
		passed := false
		for highest.Before(wall(t)) {
			highest = highest.Add(grid)
			passed = passed || r.matches(highest)
		}
		if r.hours != nil && passed || r.hours == nil && r.matches(wall(t)) {
			list = append(list, t)
		}
	}
	return list
}

// indexAfter returns the index of the first of the sorted times that is after t.
func indexAfter(times []time.Time, t time.Time) int {
	i, _ := slices.BinarySearchFunc(times, t.Add(1), time.Time.Compare)
	return i
}

// between returns those of the sorted times that are in a span.
func between(times []time.Time, s span) []time.Time {
	return times[indexAfter(times, s.from.Add(-1)):indexAfter(times, s.to)]
}

func has(times []time.Time, t time.Time) bool { return len(between(times, span{t, t})) > 0 }

// longestGap returns the longest time between two of the due times that overlaps a span.
func longestGap(dues []time.Time, s span) (gap time.Duration) {
	for i := indexAfter(dues, s.from); dues[i-1].Before(s.to); i++ {
		gap = max(gap, dues[i].Sub(dues[i-1]))
	}
	return gap
}

var zones = []string{"Europe/Berlin", "America/New_York", "America/Santiago", "Australia/Lord_Howe"}

// Deploys switch between the two rules of a schedule. Some pairs have due times in common.
var schedules = []struct {
	name  string
	rules [2]rule
	zone  string // the one that is played without -all
}{
	{"hourly", [2]rule{{cron: "0 * * * *"}, {cron: "30 * * * *", minute: 30}}, "Australia/Lord_Howe"},
	{"6-hourly", [2]rule{
		{cron: "0 */6 * * *", hours: []int{0, 6, 12, 18}},
		{cron: "0 */8 * * *", hours: []int{0, 8, 16}},
	}, "America/Santiago"},
	{"daily", [2]rule{
		{cron: "15 2 * * *", minute: 15, hours: []int{2}},
		{cron: "15 1,2,23 * * *", minute: 15, hours: []int{1, 2, 23}},
	}, "Europe/Berlin"},
	{"weekday", [2]rule{
		{cron: "0 9 * * mon-fri", hours: []int{9}, weekdays: true},
		{cron: "30 8 * * 1-5", minute: 30, hours: []int{8}, weekdays: true},
	}, "Australia/Lord_Howe"},
	{"monthly", [2]rule{
		{cron: "@monthly", hours: []int{0}, days: []int{1}},
		{cron: "0 0 1,31 * *", hours: []int{0}, days: []int{1, 31}},
	}, "America/New_York"},
}

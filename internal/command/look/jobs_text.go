package look

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/holdfast-go/holdfast/guard/job"
)

// writeJobs writes a line for each job.
func (c *command) writeJobs(jobs []job.Info) error {
	if c.json {
		for _, info := range jobs {
			if err := writeLine(c.out, info); err != nil {
				return err
			}
		}
		return nil
	}
	rows := [][]string{{"JOB", "STATE", "LAST RUN", "WHERE", "TOOK", "OUTCOME", "NEXT RUN", "SCHEDULE"}}
	for _, info := range jobs {
		last, next := info.Last(), stamp(info.Next)
		if !info.PausedAt.IsZero() {
			next = "paused " + pausedBy(info)
		}
		if !info.RetryAt.IsZero() && (info.Next.IsZero() || info.RetryAt.Before(info.Next)) {
			next = stamp(info.RetryAt) + " (retry)"
		}
		rows = append(rows, []string{
			c.fit(info.Name), string(info.State), relative(began(last), info.Time), c.fit(last.Holder),
			took(last, info.Time), string(last.State), next, info.Schedule,
		})
	}
	return c.columns("", rows)
}

// showJob writes the part of "show" that is about a scheduled job.
func (c *command) showJob(info job.Info) error {
	timeField := func(name string, at time.Time) {
		if !at.IsZero() {
			c.field(name, stamp(at)+", "+relative(at, info.Time))
		}
	}
	c.field("job", plain(string(info.State)))
	if !info.PausedAt.IsZero() {
		c.field("paused", plain(pausedBy(info)))
	}
	c.field("due", plain(info.Schedule))
	timeField("next", info.Next)
	timeField("retry", info.RetryAt)
	timeField("success", info.LastSuccess)
	if len(info.Runs) == 0 {
		return nil
	}
	rows := [][]string{{"DUE", "ATTEMPT", "BEGAN", "WHERE", "TOOK", "OUTCOME"}}
	for _, a := range info.Runs {
		number := ""
		switch {
		case a.Repeat:
			number = strconv.Itoa(a.Number) + ", manual"
		case a.Manual:
			number = "manual"
		case a.Number > 0:
			number = strconv.Itoa(a.Number)
		}
		rows = append(rows, []string{stamp(a.Due), number, relative(began(a), info.Time), c.fit(a.Holder), took(a, info.Time), outcome(a)})
	}
	fmt.Fprintln(c.out)
	return c.columns("  ", rows)
}

// columns aligns rows and escapes their control characters.
func (c *command) columns(indent string, rows [][]string) error {
	w := tabwriter.NewWriter(c.out, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		for i, cell := range row {
			row[i] = cmp.Or(plain(cell), "-")
		}
		fmt.Fprintln(w, indent+strings.Join(row, "\t"))
	}
	return w.Flush()
}

func pausedBy(info job.Info) string { return "by " + info.PausedBy + " since " + stamp(info.PausedAt) }

func outcome(a job.Attempt) string {
	switch {
	case a.AtLeast:
		return fmt.Sprintf("%s at least %d runs since %s", a.State, a.Missed, stamp(a.FirstDue))
	case a.Missed > 1:
		return fmt.Sprintf("%s %d runs since %s", a.State, a.Missed, stamp(a.FirstDue))
	case a.Error != "":
		return string(a.State) + ": " + a.Error
	}
	return string(a.State)
}

// began is zero for due times that were left out, whose entry has the time at which they were noticed.
func began(a job.Attempt) time.Time {
	if a.Missed > 0 {
		return time.Time{}
	}
	return a.Began
}

// took is empty for a dead run, whose end may have been recorded much later.
func took(a job.Attempt, now time.Time) string {
	switch {
	case a.State == job.Running:
		return long(max(0, now.Sub(a.Began))) + " so far"
	case a.State == job.Dead, a.State == job.Unknown, a.Missed > 0, a.Ended.IsZero():
		return ""
	}
	return long(a.Ended.Sub(a.Began))
}

// stamp names the zone, which need not be that of the schedule.
func stamp(at time.Time) string {
	if at.IsZero() {
		return ""
	}
	return at.Local().Format("2006-01-02 15:04:05 MST")
}

func relative(at, now time.Time) string {
	switch {
	case at.IsZero():
		return ""
	case at.After(now):
		return "in " + long(at.Sub(now))
	}
	return long(now.Sub(at)) + " ago"
}

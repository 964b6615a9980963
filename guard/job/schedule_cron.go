package job

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/robfig/cron/v3"

	"github.com/holdfast-go/holdfast/internal/advice"
)

const cronExample = `"30 2 * * mon-fri"`

// maxCron is the length of the longest expression, in bytes. One that lists every value of every field has under 400.
const maxCron = 1000

// Cron parses the five fields of a crontab line, or a descriptor such as "@daily" or "@every 90s".
// The dialect is that of Kubernetes, and 7 is Sunday too. If both the day of the month and the day
// of the week are restricted, either one is enough. A bad expression, one of over 1,000 bytes, one that
// is never due and a nil zone are a [guard.ErrInvalid].
//
// A time of day is due when the clock of zone first reaches it. So 02:30 is due once on the night
// that has it twice, and at 03:00 on the night that skips it. A schedule for every hour follows
// real time: it is due in both of the repeated hours.
//
// A line that the cron of Linux runs on other days is an ErrInvalid too. Linux demands both day fields if one of them
// begins with a star, so "0 3 1-7 * */7" is the first Sunday of the month there, and days 1 to 7 and every Sunday in
// Kubernetes. For the first, schedule days 1 to 7 and check the weekday of the due time in the function. For the
// second, write a range in place of the star, as the error shows.
func Cron(expr string, zone *time.Location) (Schedule, error) {
	s, err := parseCron(expr, zone)
	if c, ok := s.(crontab); ok && c.differsOnLinux() {
		return nil, invalid("cron %s has two meanings: %s", advice.Quote(expr), c.meanings())
	}
	return s, err
}

// parseCron also reads the schedules of a record, which may have a line that Cron refuses.
func parseCron(expr string, zone *time.Location) (Schedule, error) {
	quoted := advice.Quote(expr)
	if len(expr) > maxCron {
		return nil, invalid("cron %s has %d bytes; want at most %d, with ranges and steps in place of long lists", quoted, len(expr), maxCron)
	}
	fields := strings.Fields(strings.ToLower(expr))
	text := strings.Clone(strings.Join(fields, " ")) // Join does not copy a single field, such as @daily.
	switch {
	case zone == nil:
		return nil, invalid(`the zone is nil; pass time.UTC or the result of time.LoadLocation("Europe/Berlin")`)
	case strings.Contains(text, "tz="):
		return nil, invalid("cron %s: give the zone separately, and an expression such as %s", quoted, cronExample)
	case strings.HasPrefix(text, "@every"):
		d, err := time.ParseDuration(strings.Join(fields[1:], " "))
		if err != nil {
			return nil, invalid(`cron %s: want an interval, as in "@every 1h30m"`, quoted)
		}
		if err := every(d).check(); err != nil {
			return nil, err
		}
		return every(d), nil
	case !strings.HasPrefix(text, "@"):
		if err := normalize(fields); err != nil {
			return nil, invalid("cron %s: %v, as in %s", quoted, err, cronExample)
		}
	}
	parsed, err := cron.ParseStandard("TZ=UTC " + strings.Join(fields, " "))
	spec, ok := parsed.(*cron.SpecSchedule)
	if err != nil || !ok {
		return nil, invalid("cron %s: want @hourly, @daily, @weekly, @monthly, @yearly or five fields, as in %s", quoted, cronExample)
	}
	if spec.Next(time.Unix(0, 0)).IsZero() {
		return nil, invalid(`cron %s is never due: that month has no such day of month; want a real date, as in "0 0 28 2 *"`, quoted)
	}
	return crontab{spec, zone, text}, nil
}

// normalize checks the fields one by one, so that an error can name the wrong one.
func normalize(fields []string) error {
	names := []string{"minute", "hour", "day of month", "month", "day of week"}
	ranges := []string{"0-59", "0-23", "1-31", "1-12 or jan-dec", "0-7 or sun-sat"}
	if len(fields) != len(names) {
		return fmt.Errorf("found %d fields; want 5 (%s)", len(fields), strings.Join(names, ", "))
	}
	for i, typed := range fields {
		items := strings.Split(typed, ",")
		// The parser would ignore an empty item, and the end of a range that begins with a star.
		ignored := slices.Contains(items, "") || strings.Contains(typed, "*-") || strings.Contains(typed, "?-")
		if i == 4 {
			for k, item := range items {
				items[k] = withSundayZero(item)
			}
		}
		fields[i] = strings.Join(items, ",")
		alone := []string{"*", "*", "*", "*", "*"}
		alone[i] = fields[i]
		if _, err := cron.ParseStandard(strings.Join(alone, " ")); err != nil || ignored {
			return fmt.Errorf("bad %s %s; want %s", names[i], advice.Quote(typed), ranges[i])
		}
	}
	return nil
}

// withSundayZero rewrites a weekday or range that ends on day 7, which the parser does not know.
func withSundayZero(item string) string {
	days, stepText, hasStep := strings.Cut(item, "/")
	from, to, isRange := strings.Cut(days, "-")
	first := slices.Index([]string{"sun", "mon", "tue", "wed", "thu", "fri", "sat"}, from)
	if n, err := strconv.Atoi(from); err == nil {
		first = n
	}
	step := 1
	if hasStep {
		step, _ = strconv.Atoi(stepText)
	}
	endsOnSeven := to == "7" || to == "sun" && first > 0 || !isRange && first == 7
	if !endsOnSeven || first < 0 || first > 7 || step < 1 {
		return item
	}
	var list []string
	for day := first; day <= 7; day += min(step, 8) {
		list = append(list, strconv.Itoa(day%7))
	}
	return strings.Join(list, ",")
}

// crontab lets the parser count in UTC, as if that were the local clock without daylight saving.
type crontab struct {
	spec *cron.SpecSchedule
	zone *time.Location
	text string
}

func (c crontab) String() string { return fmt.Sprintf("%s (%s)", c.text, c.zone) }

// Next walks through the periods in which the zone's offset is constant.
func (c crontab) Next(t time.Time) time.Time {
	const allHours = 1<<24 - 1
	realTime := c.spec.Hour&allHours == allHours
	var shown time.Time // Readings of the local clock up to this one are not due.
	// The walk starts earlier, since the clock may have shown a later time before it was set back.
	for start := t.Add(-24 * time.Hour); ; {
		offset, end := c.period(start)
		if realTime {
			shown = start.Add(offset - 1)
		}
		if end.After(t) {
			if !start.After(t) {
				shown = latest(shown, t.Add(offset))
			}
			reading := c.spec.Next(shown.UTC())
			if reading.IsZero() {
				return time.Time{}
			}
			if due := latest(start, reading.Add(-offset)); due.Before(end) {
				return due.In(c.zone)
			}
		}
		start, shown = end, latest(shown, end.Add(offset-1))
	}
}

// period returns the zone's offset at t, and a later time until which it stays the same.
func (c crontab) period(t time.Time) (offset time.Duration, end time.Time) {
	t = t.In(c.zone)
	_, seconds := t.Zone()
	switch _, end = t.ZoneBounds(); {
	case end.IsZero():
		end = t.AddDate(10, 0, 0)
	case !end.After(t): // Where a zone is given by a rule, ZoneBounds ends a leap year a day early.
		end = t.Add(24 * time.Hour)
	}
	return time.Duration(seconds) * time.Second, end
}

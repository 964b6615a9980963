package job

import (
	"fmt"
	"hash/fnv"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/internal/runs"
)

// Schedule says when a job is due. If it is a [fmt.Stringer], [Status] shows that text.
type Schedule interface {
	// Next returns the first due time after t, or the zero time if there is none. It must depend
	// on t alone, and is also called with times in the past. t is in the local zone.
	Next(t time.Time) time.Time
}

// Every is due at each multiple of d since the Unix epoch, so all replicas agree. [Run] and [RunDue]
// refuse less than 100 ms and more than 366 days. Due times are in UTC; use [Cron] for local days.
func Every(d time.Duration) Schedule { return every(d) }

type every time.Duration

func (e every) Next(t time.Time) time.Time {
	if e <= 0 {
		return time.Time{}
	}
	d := time.Duration(e)
	past := (time.Duration(t.UnixNano())%d + d) % d
	return t.Add(d - past).UTC()
}

func (e every) String() string { return "@every " + time.Duration(e).String() }

func (e every) check() error {
	if d := time.Duration(e); d < 100*time.Millisecond || d > 366*24*time.Hour {
		return invalid("interval %v: want 100ms to 8784h, as in \"@every 1h\"", d)
	}
	return nil
}

// calendar is a checked Schedule with what the record says about it.
type calendar struct {
	schedule Schedule
	id, text string
	zone     *time.Location
}

func newCalendar(s Schedule) (calendar, error) {
	if v := reflect.ValueOf(s); s == nil || (v.Kind() == reflect.Pointer || v.Kind() == reflect.Func) && v.IsNil() {
		return calendar{}, invalid("the schedule is nil; pass one such as job.Every(time.Hour)")
	}
	if e, ok := s.(every); ok && e.check() != nil {
		return calendar{}, e.check()
	}
	c, sum := calendar{schedule: s, text: "custom"}, fnv.New64a()
	if named, ok := s.(fmt.Stringer); ok {
		c.text = runs.Shorten(named.String())
	}
	// The fingerprint is part of the stored format. Due times tell apart schedules that have no
	// text, and replicas whose local zones differ.
	sample, t := []byte(c.text), time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	for range 32 {
		due := s.Next(t.Local())
		if due.IsZero() {
			break
		}
		if !due.After(t) {
			return calendar{}, invalid("schedule %q: Next(%v) is %v; want a later time, as from job.Every(time.Hour)", c.text, t, due)
		}
		sample, t, c.zone = strconv.AppendInt(sample, due.UnixMilli(), 10), due, due.Location()
	}
	if c.zone == nil {
		due := s.Next(time.Now())
		if due.IsZero() {
			return calendar{}, invalid("schedule %q is never due; pass one such as job.Every(time.Hour)", c.text)
		}
		c.zone = due.Location()
	}
	_, _ = sum.Write(sample) // A hash does not fail.
	c.id = strconv.FormatUint(sum.Sum64(), 36)
	return c, nil
}

// restore returns the schedule of another deploy. Of a custom one only the next due time is known,
// and the result has no id.
func restore(stored runs.Cursor) calendar {
	if c, ok := parseText(stored.Text); ok && c.id == stored.ID {
		return c
	}
	return calendar{schedule: single(stored.Next)}
}

// parseText returns the schedule that Cron or Every describes with text.
func parseText(text string) (calendar, bool) {
	expr, name, _ := strings.Cut(strings.TrimSuffix(text, ")"), " (")
	zone, _ := time.LoadLocation(name) // Each step refuses the nil that a failed one returns.
	s, _ := parseCron(expr, zone)
	c, err := newCalendar(s)
	return c, err == nil
}

type single time.Time

func (s single) Next(time.Time) time.Time { return time.Time(s) }

// next returns the first due time after t in UTC, or zero.
func (c calendar) next(t time.Time) time.Time {
	if due := c.schedule.Next(t.Local()); due.After(t) {
		return due.UTC()
	}
	return time.Time{}
}

// newest returns the last due time in (after, until], or zero. It bisects, because a job of every
// second may have been down for a year.
func (c calendar) newest(after, until time.Time) (due time.Time) {
	for high := until; reached(c.next(after), until); after = due {
		due = c.next(after)
		middle := due.Add(high.Sub(due) / 2)
		if later := c.next(middle); reached(later, until) && later.After(due) {
			due = later
		} else {
			high = middle
		}
	}
	return due
}

// has reports whether t is a due time.
func (c calendar) has(t time.Time) bool { return c.next(t.Add(-1)).Equal(t) }

// previous returns the last due time up to t, or zero if there was none for ten years.
func (c calendar) previous(t time.Time) time.Time { return c.newest(t.Add(-keepRecord), t) }

// gap returns the time from the due time before due, or ten years if there is none.
func (c calendar) gap(due time.Time) time.Duration {
	return min(due.Sub(c.previous(due.Add(-1))), keepRecord)
}

// nearest returns the due time that is closest to t, the later one of two, or zero.
func (c calendar) nearest(t time.Time) time.Time {
	before, after := c.previous(t), c.next(t)
	if before.IsZero() || !after.IsZero() && after.Sub(t) <= t.Sub(before) {
		return after
	}
	return before
}

// reached reports whether there is a time t, and it is not after now.
func reached(t, now time.Time) bool { return !t.IsZero() && !t.After(now) }

func latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// earliest treats the zero time as never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || reached(b, a) {
		return b
	}
	return a
}

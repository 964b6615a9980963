package job

import (
	"fmt"
	"log/slog"
	"strings"
	"time"
)

// starBit is how the parser marks a field that is not restricted. If either day field has it, both
// have to match, and otherwise one is enough.
const starBit = 1 << 63

// warnOfDialect logs both readings of a line that the cron of Linux runs on other days. The parser
// takes a day field for unrestricted if one of its items is a star without a step. Vixie cron and
// its descendants do so if the field begins with a star.
//
// Source: crontab(5), https://man7.org/linux/man-pages/man5/crontab.5.html
func (c crontab) warnOfDialect() {
	fields := strings.Fields(c.text)
	if len(fields) != 5 {
		return
	}
	linux, spec := c, *c.spec
	linux.spec, spec.Dom, spec.Dow = &spec, spec.Dom&^starBit, spec.Dow&^starBit
	if strings.ContainsAny(fields[2][:1]+fields[4][:1], "*?") {
		spec.Dom |= starBit
	}
	for day := 1; day <= 31; day++ {
		for weekday := range 7 {
			if c.matches(day, weekday) != linux.matches(day, weekday) {
				slog.Warn("the cron of Linux reads this schedule differently", "cron", c.text, "here", c.reading(), "linux", linux.reading())
				return
			}
		}
	}
}

func (c crontab) needsBothDays() bool { return (c.spec.Dom|c.spec.Dow)&starBit != 0 }

func (c crontab) matches(day, weekday int) bool {
	inMonth, inWeek := c.spec.Dom>>day&1 != 0, c.spec.Dow>>weekday&1 != 0
	if c.needsBothDays() {
		return inMonth && inWeek
	}
	return inMonth || inWeek
}

// reading says how the day fields combine, and gives the next three days.
func (c crontab) reading() string {
	rule, days := "day of month OR day of week", []string{}
	if c.needsBothDays() {
		rule = "day of month AND day of week"
	}
	for due := c.Next(time.Now()); len(days) < 3 && !due.IsZero(); {
		days = append(days, due.Format("Mon 2006-01-02"))
		due = c.Next(time.Date(due.Year(), due.Month(), due.Day(), 23, 59, 59, 0, c.zone))
	}
	return fmt.Sprintf("%s, next on %s", rule, strings.Join(days, ", "))
}

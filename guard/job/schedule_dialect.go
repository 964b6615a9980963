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
	if linux.needsBothDays() == c.needsBothDays() {
		return
	}
	// Weekdays and dates repeat after 28 years.
	now := time.Now().In(c.zone)
	for day := time.Date(now.Year(), now.Month(), now.Day(), 12, 0, 0, 0, c.zone); day.Year() <= now.Year()+28; day = day.AddDate(0, 0, 1) {
		if c.matches(day) != linux.matches(day) {
			slog.Warn("the cron of Linux reads this schedule differently", "cron", c.text, "here", c.reading(day), "linux", linux.reading(day))
			return
		}
	}
}

func (c crontab) needsBothDays() bool { return (c.spec.Dom|c.spec.Dow)&starBit != 0 }

func (c crontab) matches(day time.Time) bool {
	inMonth, inWeek := c.spec.Dom>>day.Day()&1 != 0, c.spec.Dow>>day.Weekday()&1 != 0
	return c.spec.Month>>day.Month()&1 != 0 && (inMonth && inWeek || !c.needsBothDays() && (inMonth || inWeek))
}

// reading says how the day fields combine, and what that means for a day on which the readings differ.
func (c crontab) reading(day time.Time) string {
	rule, result := "day of month OR day of week", "due"
	if c.needsBothDays() {
		rule = "day of month AND day of week"
	}
	if !c.matches(day) {
		result = "not due"
	}
	return fmt.Sprintf("%s, so %s on %s", rule, result, day.Format("Mon 2006-01-02"))
}

package job

import (
	"fmt"
	"strings"
	"time"
)

// starBit is how the parser marks a field that is not restricted. If either day field has it, both
// have to match, and otherwise one is enough.
const starBit = 1 << 63

// These are the positions of the day fields in a line.
const dayOfMonth, dayOfWeek = 2, 4

// differsOnLinux reports whether the cron of Linux runs the line on other days. The parser
// takes a day field for unrestricted if one of its items is a star without a step. Vixie cron and
// its descendants do so if the field begins with a star.
//
// Source: crontab(5), https://man7.org/linux/man-pages/man5/crontab.5.html
func (c crontab) differsOnLinux() bool {
	if strings.HasPrefix(c.text, "@") {
		return false
	}
	fields := strings.Fields(c.text)
	linuxNeedsBothDays := strings.ContainsAny(fields[dayOfMonth][:1]+fields[dayOfWeek][:1], "*?")
	return c.needsBothDays() != linuxNeedsBothDays && !c.listsAllDays()
}

func (c crontab) needsBothDays() bool { return (c.spec.Dom|c.spec.Dow)&starBit != 0 }

// meanings says how the two readings of a line differ, and how to get each.
func (c crontab) meanings() string {
	if c.needsBothDays() {
		return fmt.Sprintf("for that of Linux, where one day field is enough, write * for both; "+
			"for that of Kubernetes, where both must match, write %q", c.portable())
	}
	return fmt.Sprintf("for that of Linux, where both day fields must match, keep one and check the other in the job; "+
		"for that of Kubernetes, where one is enough, write %q", c.portable())
}

// listsAllDays reports whether each day field matches every day of the line's months, so that it does not matter how
// they combine.
func (c crontab) listsAllDays() bool {
	const allWeekdays, leapYear = 1<<7 - 1, 2000
	for day := time.Date(leapYear, time.January, 1, 0, 0, 0, 0, time.UTC); day.Year() == leapYear; day = day.AddDate(0, 0, 1) {
		if c.spec.Month>>day.Month()&1 != 0 && c.spec.Dom>>day.Day()&1 == 0 {
			return false
		}
	}
	return c.spec.Dow&allWeekdays == allWeekdays
}

// portable returns a line with the same due times, which Linux reads in the same way.
func (c crontab) portable() string {
	fields := strings.Fields(c.text)
	fields[dayOfMonth] = portableDays(fields[dayOfMonth], c.spec.Dom, "1-31")
	fields[dayOfWeek] = portableDays(fields[dayOfWeek], c.spec.Dow, "0-6")
	return strings.Join(fields, " ")
}

// portableDays returns a lone star for a field that is not restricted, and otherwise the field without stars.
func portableDays(field string, parsed uint64, wholeRange string) string {
	if parsed&starBit != 0 {
		return "*"
	}
	return strings.NewReplacer("*", wholeRange, "?", wholeRange).Replace(field)
}

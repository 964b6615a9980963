package job_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/testenv/borrowed"
)

func TestDueTimes(t *testing.T) {
	for _, tc := range []struct{ expr, zone, from, want string }{
		{"30 2 * * *", "Europe/Berlin", "2027-03-27 12:00", "Sun 03:00+02, Mon 02:30+02"},
		{"30 2 * * *", "Europe/Berlin", "2027-10-30 12:00", "Sun 02:30+02, Mon 02:30+01"},
		{"30 2 * * *", "Europe/Berlin", "2027-10-31 01:10", "Mon 02:30+01"},
		{"30 * * * *", "Europe/Berlin", "2027-10-31 00:00", "Sun 02:30+02, Sun 02:30+01, Sun 03:30+01"},
		{"@hourly", "Europe/Berlin", "2027-10-31 00:00", "Sun 02:00+01, Sun 03:00+01"},
		{"30 * * * *", "Europe/Berlin", "2027-03-28 00:00", "Sun 01:30+01, Sun 03:30+02"},
		{"0 */2 * * *", "Europe/Berlin", "2027-03-28 00:00", "Sun 03:00+02, Sun 04:00+02"},
		{"@Daily", "America/Santiago", "2027-09-04 12:00", "Sun 01:00-03, Mon 00:00-03"},
		{"0 12 * * *", "Europe/Berlin", "2040-12-30 12:00", "Mon 12:00+01, Tue 12:00+01"},
		{" 0\t0 * JAN 7\r\n", "UTC", "2027-01-01 00:00", "Sun 00:00+00"},
		{"0 0 * * Fri-Sun", "UTC", "2027-01-01 00:00", "Sat 00:00+00, Sun 00:00+00, Fri 00:00+00"},
		{"0 0 * * 1-7/3", "UTC", "2027-01-01 00:00", "Sun 00:00+00, Mon 00:00+00, Thu 00:00+00"},
		{"@every 168h", "UTC", "2027-01-01 00:00", "Thu 00:00+00"}, // The Unix epoch was a Thursday.
	} {
		at, err := time.Parse("2006-01-02 15:04", tc.from)
		require.NoError(t, err)
		s := cronIn(t, tc.expr, tc.zone)
		for want := range strings.SplitSeq(tc.want, ", ") {
			at = s.Next(at)
			assert.Equal(t, want, at.Format("Mon 15:04-07"), "%+v", tc)
		}
	}
}

func TestEachTimeOfDayIsDueOnceADay(t *testing.T) {
	for _, zone := range []string{"Europe/Berlin", "America/New_York", "America/Santiago", "Australia/Lord_Howe", "Africa/Cairo"} {
		for minute := 23 * 60; minute <= 27*60; minute += 15 {
			s := cronIn(t, fmt.Sprintf("%d %d * * *", minute%60, minute/60%24), zone)
			at := s.Next(time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC))
			for range 365 {
				next := s.Next(at)
				require.Equal(t, at.AddDate(0, 0, 1).Sub(next).Round(24*time.Hour), time.Duration(0), "%v after %v", s, at)
				at = next
			}
		}
	}
}

func TestCronErrorsNameTheFieldAndShowAnExample(t *testing.T) {
	for expr, want := range map[string]string{
		"": "0 fields", "* * * * * *": "6 fields", "60 * * * *": "bad minute", ", * * * *": "bad minute",
		"0 24 * * *": "bad hour", "0 *-5 * * *": "bad hour", "0 0 0 * *": "bad day of month", "0 0 1 13 *": "bad month",
		"0 0 * * 8": "bad day of week", "0 0 * * 1-7/0": "bad day of week", "0 0 30 2 *": "never due",
		"@reboot": "@daily", "@every": "interval", "@every 1ms": "interval", "TZ=UTC": "zone",
	} {
		_, err := job.Cron(expr, time.UTC)
		require.ErrorIs(t, err, guard.ErrInvalid, expr)
		assert.Regexp(t, want+`.*(as in|such as) `, err.Error())
	}
	_, err := job.Cron("@daily", nil)
	require.ErrorContains(t, err, "zone")
}

func TestACronScheduleOwnsItsText(t *testing.T) {
	var request borrowed.Buffer
	s := cronIn(t, request.Lend("@daily"), "UTC")
	request.Reuse()
	assert.Equal(t, "@daily (UTC)", fmt.Sprint(s))
}

func TestCronRefusesALongLineAndQuotesOnlyItsStart(t *testing.T) {
	ofLength := func(n int, last string) string {
		const rest = " * * * * "
		return strings.Repeat("1,", (n-len(last)-len(rest))/2) + last + rest
	}
	longest := ofLength(1000, "1")
	require.Len(t, longest, 1000)
	_, err := job.Cron(longest, time.UTC)
	require.NoError(t, err)

	for line, reason := range map[string]string{
		longest + " ":            "has 1001 bytes; want at most 1000",
		ofLength(5_000_000, "1"): "has 5000000 bytes",
		ofLength(1000, "x"):      "bad minute",
	} {
		_, err := job.Cron(line, time.UTC)
		require.ErrorIs(t, err, guard.ErrInvalid)
		require.Less(t, len(err.Error()), 400)
		assert.ErrorContains(t, err, reason)
	}
}

package run

import (
	"errors"
	"time"

	"github.com/holdfast-go/holdfast/guard/job"
)

// checkZone refuses a line that means other times in the machine's zone than in UTC. cron would start --once by the
// local clock, and the job would run hours late while each call exits with 0.
func checkZone(line string, inUTC job.Schedule, machine *time.Location) error {
	local, err := job.Cron(line, machine)
	if err != nil {
		return err
	}
	if !agreeForAYear(inUTC, local, time.Now()) {
		return errors.New("--once needs --tz, since --cron means other times in this machine's zone than in UTC; write that zone, or --tz UTC")
	}
	return nil
}

// agreeForAYear reports whether two schedules have the same due times in both seasons.
func agreeForAYear(a, b job.Schedule, from time.Time) bool {
	// Comparing each due time of a job of every minute would take a second. This stride is a prime number of minutes,
	// so the samples come to every time of day, and it is too short to step over a day without a due time.
	const stride = 307 * time.Minute
	for t, end := from, from.AddDate(1, 0, 0); t.Before(end); {
		due := a.Next(t)
		if !due.Equal(b.Next(t)) {
			return false
		}
		t = t.Add(max(stride, due.Sub(t)))
	}
	return true
}

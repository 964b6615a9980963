package run

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/job"
)

func TestAZoneIsInDoubtOnlyIfItMovesADueTimeInAnySeason(t *testing.T) {
	for _, tc := range []struct {
		zone, line string
		agree      bool
	}{
		{"Europe/Berlin", "30 2 * * *", false},
		{"Europe/Berlin", "*/5 * * * mon-fri", false},
		{"Europe/Berlin", "0 0-22 * * *", false},
		{"Europe/Berlin", "* 1-23 * * *", false},
		{"Europe/Berlin", "* * * 1-11 *", false},
		{"Europe/Berlin", "0 */2 * * *", false},
		{"Europe/Berlin", "0 0 29 2 *", false},
		{"Europe/London", "@daily", false},
		{"Atlantic/Azores", "@daily", false},
		{"Asia/Kolkata", "@hourly", false},
		{"Asia/Kolkata", "0,10,30,40,50 * * * *", false},
		{"Australia/Lord_Howe", "@hourly", false},

		{"UTC", "30 2 * * *", true},
		{"Africa/Abidjan", "30 2 * * *", true},
		{"Europe/Berlin", "@hourly", true},
		{"Europe/Berlin", "* * * * *", true},
		{"Europe/Berlin", "@every 24h", true},
		{"Europe/London", "@yearly", true},
		{"Asia/Kolkata", "*/15 * * * *", true},
		{"Asia/Tokyo", "0 */3 * * *", true},
	} {
		zone, err := time.LoadLocation(tc.zone)
		require.NoError(t, err)
		inUTC, err := job.Cron(tc.line, time.UTC)
		require.NoError(t, err)
		local, err := job.Cron(tc.line, zone)
		require.NoError(t, err)
		for month := time.January; month <= time.December; month++ {
			from := time.Date(2027, month, int(month), int(month), 0, 0, 0, time.UTC)
			assert.Equal(t, tc.agree, agreeForAYear(inUTC, local, from), "%q in %s, from %v", tc.line, tc.zone, from)
		}
	}
}

//go:build unix

package run

import (
	"context"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestJobRefusesWrongFlags(t *testing.T) {
	for flags, says := range map[string]string{
		"":                                                   "--cron is missing",
		"--cron=@never":                                      "30 2 * *",
		"--cron=@daily --tz=Berlin":                          "--tz Europe/Berlin",
		"--cron=@daily --tz=Local":                           "--tz Europe/Berlin",
		"--cron=@daily --tz=":                                "--tz Europe/Berlin",
		"--cron=@daily --tz=europe/berlin":                   "unknown zone",
		"--cron=@daily --timeout=3600":                       "unit is missing",
		"--cron=@daily --timeout=-1s":                        "0 or more",
		"--cron 30 2 * * *":                                  "in quotes",
		"--cron @every 90s":                                  "in quotes",
		"--cron=@daily --now":                                "--cron and --now",
		"--cron=@daily --no-wait":                            "--no-wait needs --now",
		"--cron=@daily --catch-up=0":                         "at least 1s",
		"--cron=@daily --require-success":                    "needs --once",
		"--repeat --cron=@daily":                             "--cron and --repeat",
		"--repeat --now":                                     "--repeat and --now",
		"--now --due=2027-01-15T02:30:00Z":                   "--due needs --repeat",
		"--repeat --due=2027-01-15":                          "with its offset",
		"--cron=@daily --retry=-1":                           "--retry -1",
		"--cron=@daily --max-interruptions=0":                "at least 1",
		"--now --max-interruptions=2":                        "exclude each other",
		"--cron=@daily --max-interruptions=2 --at-most-once": "exclude each other",
		"--cron=@daily --retry-delay=1s":                     "needs --retry",
		"--cron=@daily --retry=1 --retry-delay=-1s":          "0 or more",
		"--cron=@daily --retry=1 --at-most-once":             "exclude each other",
	} {
		_, err := parse("job", strings.Fields(flags+" name -- true"))
		assert.ErrorContains(t, err, says, flags)
	}
}

func TestJobStopsOnlyForSignalsThatAskForIt(t *testing.T) {
	for _, tc := range []struct {
		signal syscall.Signal
		code   int
		stops  bool
	}{
		{syscall.SIGTERM, 143, true},
		{syscall.SIGQUIT, 1, true},
		{syscall.SIGHUP, 129, true},
		{syscall.SIGHUP, 1, false},
		{syscall.SIGUSR1, 143, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancelCause(t.Context())
			r, signals := &signalRouter{stop: cancel}, make(chan os.Signal, 1)
			go r.route(signals)
			forwarded := r.beginRun()
			// The command has ended before the signal arrives, as it may after one to the whole group.
			time.AfterFunc(10*time.Millisecond, func() { signals <- tc.signal; close(signals) })
			require.Equal(t, tc.stops, r.endRun(tc.code), "%+v", tc)
			assert.Equal(t, tc.stops, ctx.Err() != nil)
			assert.Equal(t, tc.signal, <-forwarded)
		})
	}
}

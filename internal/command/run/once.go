package run

import (
	"github.com/holdfast-go/holdfast/internal/command/cli"
	"github.com/holdfast-go/holdfast/internal/command/stores"
)

const onceUsage = `usage: holdfast once --every D [flags] NAME -- command [args...]

Runs the command unless it has run in this period already, on any machine: put the
same line into the crontab of each of them. A machine that finds that it has
run, or is running, prints nothing and exits with 0.

  0 3 * * *  /usr/local/bin/holdfast once --store HOST:6379 --every 24h report -- /usr/bin/report

Flags:
  --every D      the period of the schedule: 1h, 1d, 4w for a monthly job; 1s to 366d.
                 The next run may start after a cool-down of nine tenths of it, so
                 clocks may differ by a twelfth of it.
  --timeout D    end the command and all that it has started after D
  --ttl D, --label TEXT, --signal-child-only   as for "holdfast run"

Every run uses up its period, whether it succeeds, fails, or the machine crashes. A run
that takes longer than the period is not doubled. A changed --every applies at once.
"holdfast show NAME" prints where and when it last ran, and how it ended.
To run it again within its period, end the cool-down with "holdfast unlock".

If the store does not answer at the start, holdfast retries for 30 s. NAME is reserved
for the whole cool-down before the command starts, so an outage of the store does not
end the command until shortly before HOLDFAST_UNTIL.

Do not use NAME with "holdfast run" as well. If NAME is taken and no run is
recorded, holdfast retries for up to a minute and then exits with 75.

"holdfast job" also catches up on missed runs and repeats interrupted ones.

All else is as for "holdfast run": the environment, signals, and the exit codes 64, 69,
79, 124, 126 and 127.
` + stores.Help

// Once runs "holdfast once" with args and returns the exit code.
func Once(args []string) int {
	o, err := parse("once", args)
	if err != nil {
		return cli.Explain("once", onceUsage, err)
	}
	return o.run()
}

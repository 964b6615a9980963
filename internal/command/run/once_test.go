//go:build unix

package run_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/command/cli"
	"github.com/holdfast-go/holdfast/internal/command/clitest"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// once starts "holdfast once" as cron does on every machine.
func once(t *testing.T, args ...string) *clitest.Process {
	t.Helper()
	p := clitest.Prepare(t, args...)
	p.Args[1] = "once"
	p.Start()
	return p
}

func TestAJobRunsOnOneMachineOncePerPeriod(t *testing.T) {
	t.Parallel()
	s, name := redistest.NodesWithClock(t, 1, 0)[0], redistest.Unique(t)
	for slot := range 3 {
		s.SetClock(time.Duration(slot) * time.Hour)
		var fleet []*clitest.Process
		for range 5 {
			fleet = append(fleet, once(t, clitest.On(s, name, []string{"--", "sh", "-c", "echo ran; exit 3"}, "--every=1h")...))
		}
		var ends []int
		var out string
		for _, p := range fleet {
			ends = append(ends, p.End())
			out += p.Out.String() + p.Err.String()
		}
		assert.ElementsMatch(t, []int{3, 0, 0, 0, 0}, ends, "slot %d", slot)
		assert.Equal(t, "ran\n", out, "slot %d: the others are silent", slot)
	}
}

func TestOnceIsOtherwiseAsRun(t *testing.T) {
	t.Parallel()
	s, name, l := redistest.Shared(t), redistest.Unique(t), clitest.Listen(t)
	p := once(t, clitest.On(s, name, l.Shell(`trap 'echo told >&9; exit 6' TERM; echo $HOLDFAST_NAME >&9; while :; do sleep 0.01; done`), "--every=1h")...)
	require.Equal(t, name, l.Next())
	p.Signal(signals["TERM"])
	assert.Equal(t, "told", l.Next())
	assert.Equal(t, 6, p.End())
	assert.True(t, held(t, s.Client(t), name), "the period is used up")

	for args, says := range map[string]string{
		"x -- true":                "--every is missing",
		"--every 1s x":             "must follow",
		"--every 1s --wait 1s x":   "not defined: -wait",
		"--every 9000h x -- true":  "want 1s to 8784h",
		"--every 1h x -- true":     "HOLDFAST_STORE",
		"--every 1h x -- notthere": "notthere",
	} {
		p := once(t, strings.Fields(args)...)
		assert.Contains(t, []int{cli.Usage, cli.NotFound}, p.End(), args)
		assert.Contains(t, p.Err.String(), says, args)
	}
}

func TestALostJobIsToldToEnd(t *testing.T) {
	t.Parallel()
	s, name, l := redistest.Shared(t), redistest.Unique(t), clitest.Listen(t)
	p := once(t, clitest.On(s, name, l.Shell(`echo up >&9; exec sleep 1000`), "--every=1h", "--ttl=1s")...)
	require.Equal(t, "up", l.Next())
	require.NoError(t, s.Client(t).Del(t.Context(), "lock:{"+name+"}").Err())
	l.Over()
	assert.Equal(t, cli.Lost, p.End(), p.Err.String())
}

//go:build unix

package run_test

import (
	"io"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/command/clitest"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func shown(t *testing.T, s *redistest.Server, name string) string {
	t.Helper()
	out, err := clitest.Command("show", "--store", s.Addr(), name).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

// longJob starts a daily job whose command runs until input is closed.
func longJob(t *testing.T, addr, name, ttl string) (p *clitest.Process, input io.Closer) {
	t.Helper()
	l := clitest.Listen(t)
	args := []string{"--store", addr, "--every=24h", "--label=pod-1", "--ttl", ttl, name}
	p = clitest.Prepare(t, append(args, l.Shell("echo up >&9; exec cat")...)...)
	p.Args[1] = "once"
	input, err := p.StdinPipe()
	require.NoError(t, err)
	p.Start()
	require.Equal(t, "up", l.Next())
	return p, input
}

func TestOnceRecordsHowTheCommandEnded(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		script, shows string
		code          int
	}{
		{"true", `succeeded on pod-1.*took +[\d.]+ s\n$`, 0},
		{"exit 3", `failed on pod-1.*error +exit code 3\n$`, 3},
		{"kill -KILL $$", `failed on pod-1.*error +signal 9 \(killed\)\n$`, 137},
	} {
		t.Run(tc.script, func(t *testing.T) {
			s, name := redistest.Shared(t), redistest.Unique(t)
			p := once(t, clitest.On(s, name, []string{"--", "sh", "-c", tc.script}, "--every=1h", "--label=pod-1")...)
			assert.Equal(t, tc.code, p.End())
			assert.Empty(t, p.Err.String())
			assert.Regexp(t, "(?s)"+tc.shows, shown(t, s, name))
		})
	}
}

func TestAKilledOnceIsShownAsDead(t *testing.T) {
	t.Parallel()
	s, name := redistest.NodesWithClock(t, 1, 0)[0], redistest.Unique(t)
	p, input := longJob(t, s.Addr(), name, "5m")
	assert.Regexp(t, "(claimed|running) on pod-1", shown(t, s, name))
	p.Signal(syscall.SIGKILL)
	require.NoError(t, input.Close())
	p.End()
	s.SetClock(6 * time.Minute)
	assert.Regexp(t, "(?s)has stopped reporting.*dead on pod-1", shown(t, s, name))
}

func TestOnceExportsTheConfirmedEndOfItsLease(t *testing.T) {
	t.Parallel()
	began := time.Now()
	p := once(t, clitest.On(redistest.Shared(t), redistest.Unique(t), []string{"--", "sh", "-c", "echo $HOLDFAST_UNTIL"}, "--every=1h")...)
	require.Zero(t, p.End())
	until, err := time.Parse(time.RFC3339, strings.TrimSpace(p.Out.String()))
	require.NoError(t, err)
	assert.WithinRange(t, until, began.Add(53*time.Minute), time.Now().Add(54*time.Minute))
}

func TestAJobOutlastsAnOutageLongerThanItsTTL(t *testing.T) {
	t.Parallel()
	link := redistest.NewProxy(t, redistest.Shared(t).Addr())
	p, input := longJob(t, link.Addr(), redistest.Unique(t), "1s")
	link.Stall()
	time.Sleep(1500 * time.Millisecond) // This is the outage.
	link.Pass()
	require.NoError(t, input.Close())
	assert.Zero(t, p.End())
	assert.Empty(t, p.Err.String())
}

func TestAChangedPeriodAppliesAtOnce(t *testing.T) {
	t.Parallel()
	s, name := redistest.NodesWithClock(t, 1, 0)[0], redistest.Unique(t)
	for _, step := range []struct {
		at            time.Duration
		every, prints string
	}{
		{0, "168h", "ran\n"},
		{30 * time.Minute, "1h", ""},
		{time.Hour, "1h", "ran\n"},
		{2 * time.Hour, "168h", ""},
	} {
		s.SetClock(step.at)
		p := once(t, clitest.On(s, name, []string{"--", "echo", "ran"}, "--every", step.every)...)
		assert.Zero(t, p.End(), "at %v", step.at)
		assert.Equal(t, step.prints, p.Out.String()+p.Err.String(), "at %v", step.at)
	}
}

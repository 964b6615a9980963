//go:build unix

package timing_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/command/cli"
	"github.com/holdfast-go/holdfast/internal/command/clitest"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func sentinelURL(address string) string {
	return "redis://" + address + "?master_name=" + redistest.Watched
}

// outlasts runs a child under a lock with the default TTL, and begins the trouble just before the first renewal.
// The child ends once the lease has been renewed on primary, and must not have been ended before.
func outlasts(t *testing.T, url string, primary *redistest.Server, trouble func()) {
	t.Helper()
	outlastsUnder(t, redistest.Unique(t), url, primary, trouble)
}

// outlastsUnder is [outlasts] with a given name of the lock.
func outlastsUnder(t *testing.T, name, url string, primary *redistest.Server, trouble func()) {
	t.Helper()
	lines, gate := clitest.Listen(t), filepath.Join(t.TempDir(), "gate")
	child := lines.Shell(fmt.Sprintf(`echo up >&9; while [ ! -e '%s' ]; do sleep 0.1; done`, gate))
	p := clitest.Begin(t, append([]string{"--store", url, name}, child...)...)
	require.Equal(t, "up", lines.Next())
	rdb := primary.Client(t)
	time.Sleep(8500 * time.Millisecond)
	trouble()
	renewed := func() bool { return rdb.PTTL(t.Context(), "lock:{"+name+"}").Val() > 25*time.Second }
	require.False(t, renewed(), "the trouble comes too late")
	require.Eventually(t, renewed, 30*time.Second, 50*time.Millisecond)
	require.NoError(t, os.WriteFile(gate, nil, 0o600))
	assert.Zero(t, p.End(), p.Err.String())
}

func TestACommandOutlastsDroppedConnectionsToItsSentinel(t *testing.T) {
	t.Parallel()
	w := redistest.Sentinel(t, 1, 60_000)
	link := redistest.NewProxy(t, w.Sentinels[0].Addr())
	outlasts(t, sentinelURL(link.Addr()), w.Servers[0], func() {
		link.Forget()
		require.NoError(t, w.Servers[0].Client(t).ClientKillByFilter(t.Context(), "TYPE", "normal").Err())
	})
}

func TestACommandOutlastsAFrozenSentinel(t *testing.T) {
	t.Parallel()
	// The parameter stands for a child that runs longer than the default of 30 minutes.
	for name, parameters := range map[string]string{"with an idle connection to it": "", "without one": "&conn_max_idle_time=5s"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := redistest.Sentinel(t, 1, 60_000)
			outlasts(t, sentinelURL(w.Sentinels[0].Addr())+parameters, w.Servers[0], func() {
				w.FreezeSentinelInUse(t)
				require.NoError(t, w.Servers[0].Client(t).ClientKillByFilter(t.Context(), "TYPE", "normal").Err())
			})
		})
	}
}

func TestACommandOutlastsAFreezeOfThePrimaryAndItsSentinel(t *testing.T) {
	t.Parallel()
	w := redistest.Sentinel(t, 1, 7000)
	outlasts(t, sentinelURL(w.Sentinels[0].Addr()), w.Servers[1], func() {
		w.FreezeSentinelInUse(t)
		w.Servers[0].Freeze()
	})
}

// The first search waits for all Sentinels, until the shorter of the two timeouts.
func TestACommandConnectsAlthoughOneSentinelIsFrozen(t *testing.T) {
	t.Parallel()
	w := redistest.Sentinel(t, 1, 60_000)
	w.Sentinels[1].Freeze()
	url := sentinelURL(w.Sentinels[0].Addr()) + "&addr=" + w.Sentinels[1].Addr()
	for _, parameters := range []string{"", "&read_timeout=2s&dial_timeout=2s&max_concurrent_dials=1", "&dial_timeout=2s", "&read_timeout=30s"} {
		p := clitest.Begin(t, "--store", url+parameters, "-n", "a", "--", "true")
		assert.Zero(t, p.End(), "%s: %s", parameters, p.Err.String())
	}
}

// These verbs connect only once.
func TestLsAndCheckWorkAlthoughOneSentinelIsFrozen(t *testing.T) {
	t.Parallel()
	w := redistest.Sentinel(t, 1, 60_000)
	w.Sentinels[1].Freeze()
	url := sentinelURL(w.Sentinels[0].Addr()) + "&addr=" + w.Sentinels[1].Addr()
	for _, verb := range []string{"ls", "check"} {
		out, err := clitest.Command(verb, "--store", url).CombinedOutput()
		assert.NoError(t, err, "%s: %s", verb, out)
	}
}

func TestACommandDoesNotWaitForAFrozenSentinelWhenItExits(t *testing.T) {
	t.Parallel()
	frozen := redistest.Start(t)
	frozen.Freeze()
	began := time.Now()
	p := clitest.Begin(t, "--store", sentinelURL(frozen.Addr()), "--wait", "6s", "a", "--", "true")
	assert.Equal(t, cli.Unavailable, p.End(), p.Err.String())
	assert.Less(t, time.Since(began), 9500*time.Millisecond, "the second search ends after 10 s")
}

func TestACommandConnectsToASentinelWithASlowLogin(t *testing.T) {
	t.Parallel()
	w := redistest.Sentinel(t, 1, 60_000)
	slow := redistest.NewProxy(t, w.Sentinels[0].Addr())
	login := slow.HoldReply(redistest.Match{Command: "HELLO"})
	p := clitest.Begin(t, "--store", sentinelURL(slow.Addr()), "--wait", "20s", "a", "--", "true")
	login.Wait(t, 1)
	time.Sleep(4 * time.Second)
	login.End()
	assert.Zero(t, p.End(), p.Err.String())
	assert.EqualValues(t, 1, slow.Commands()["subscribe"])
	accepted, _ := slow.Connections()
	assert.LessOrEqual(t, accepted, 3, "the first login has succeeded")
}

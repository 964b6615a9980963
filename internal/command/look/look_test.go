package look_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/command/cli"
	"github.com/holdfast-go/holdfast/internal/command/clitest"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

func TestListIsATable(t *testing.T) {
	s := newShelf(t)
	s.hold("stock/1", "one")
	s.hold("stock/2", "\x1b[31mtwo\u202e")
	s.hold("order/1", "three")
	long := strings.Repeat("x", 200)
	s.hold(long, "four")
	r := s.wait("stock/2", "waits")
	code, out, says := s.run("ls", "st?ck/*")
	assert.Zero(t, code)
	assert.Empty(t, says, "hints are for people")
	lines := strings.Split(strings.TrimSpace(out), "\n")
	for i, want := range []string{
		"LOCK +HELD BY +FOR +ENDS IN +WAITING",
		`stock/2  \\x1b\[31mtwo\\u202e +[\d.]+ s +\d+ s +1`,
		`stock/1  one +[\d.]+ s +\d+ s +0`,
	} {
		assert.Regexp(t, "^"+want+"$", lines[i])
		assert.Len(t, lines[i], len(lines[0]), "numbers stand right")
	}
	assert.Len(t, lines, 3)
	_, out, _ = s.run("ls")
	assert.Equal(t, 5, strings.Count(out, "\n"))
	assert.Contains(t, out, long, "for programs nothing is shortened")
	_, out, _ = s.run("ls", "stock")
	assert.Empty(t, out)
	require.NoError(t, s.Release(t.Context(), guard.Lease{Request: r}))
}

func TestShowTellsWhoHoldsAndWhoWaits(t *testing.T) {
	s := newShelf(t)
	_, out, _ := s.run("show", "x")
	assert.Equal(t, "x is free\n", out)
	l := s.hold("x", "me")
	a, b := s.wait("x", "a"), s.wait("x", "b\n")
	code, out, says := s.run("show", "x")
	assert.Zero(t, code)
	assert.Empty(t, says)
	for _, line := range []string{
		"^x is held by me$", `^  since    \d\d:\d\d:\d\d, for \d+(\.\d)? s$`, `^  ends in  \d+ s, unless it is renewed$`,
		fmt.Sprintf("^  token    %d$", l.Token), "^  trace    4bf92f3577b34da6a3ce929d0e0e4736$", `^  waiting  a, b\\n$`,
	} {
		assert.Regexp(t, "(?m)"+line, out)
	}
	for _, r := range []guard.Request{a, b} {
		require.NoError(t, s.Release(t.Context(), guard.Lease{Request: r}))
	}
}

func TestShowTellsThatANameIsOnlyKept(t *testing.T) {
	s := newShelf(t)
	r := request("x", "me")
	r.Keep = true
	l, err := s.Acquire(t.Context(), r)
	require.NoError(t, err)
	for l.Wanted == nil { // the store keeps nothing before it hears who wants it
		require.NoError(t, s.Release(t.Context(), l))
		l, err = s.Acquire(t.Context(), r)
		require.NoError(t, err)
	}
	_, out, _ := s.run("show", "x")
	assert.Contains(t, out, "x is held by me, which may keep it without working until another process asks\n")
	require.NoError(t, s.Release(t.Context(), l))
}

func TestJSONHasTheSameKeysEverywhere(t *testing.T) {
	s := newShelf(t)
	s.hold("held", "a\u009b\u202e\U000e0001")
	rests := s.hold("rests", "b")
	rests.Rest = time.Minute
	require.NoError(t, s.Release(t.Context(), rests))
	kept := s.hold("kept", "b")
	kept.Rest, kept.Value = time.Minute, "42"
	require.NoError(t, s.Release(t.Context(), kept))
	for range 2 {
		r := request("together", "c")
		r.Places = 2
		_, err := s.Acquire(t.Context(), r)
		require.NoError(t, err)
	}
	require.NoError(t, redistest.Shared(t).Client(t).Set(t.Context(), s.flags[3]+"lock:{foreign}", "x", 0).Err())
	states := map[string]string{}
	read := func(text string) {
		for line := range strings.Lines(text) {
			var r map[string]any
			require.NoError(t, json.Unmarshal([]byte(line), &r))
			assert.Equal(t, []string{"ends_in", "holder", "job", "last_run", "name", "queue", "since", "state", "token", "trace"}, slices.Sorted(maps.Keys(r)))
			assert.NotNil(t, r["queue"])
			states[r["name"].(string)] += r["state"].(string)
			if r["name"] == "held" {
				assert.Contains(t, line, `"a\u009b\u202e\udb40\udc01"`)
				assert.Equal(t, "a\u009b\u202e\U000e0001", r["holder"])
				assert.InDelta(t, 55, r["ends_in"], 5)
				_, err := time.Parse(time.RFC3339Nano, r["since"].(string))
				assert.NoError(t, err)
			}
		}
	}
	_, out, _ := s.run("ls", "--json")
	read(out)
	_, out, _ = s.run("show", "free", "--json")
	read(out)
	assert.Equal(t, map[string]string{
		"held": "held", "rests": "rests", "kept": "rests", "together": "heldheld", "foreign": "foreign", "free": "free",
	}, states)
}

func TestUnlockEndsOnlyTheGrantThatWasSeen(t *testing.T) {
	s := newShelf(t)
	old := s.hold("x", "old")
	token := strconv.FormatInt(int64(old.Token), 10)
	code, out, _ := s.run("unlock", "x", "--token", token)
	assert.Zero(t, code)
	assert.Regexp(t, `^Taken from old after \d+(\.\d)? s; its work is cancelled at its next renewal. Nobody waits.\n$`, out)
	code, _, says := s.run("unlock", "x", "--token", token)
	assert.Equal(t, cli.Conflict, code)
	assert.Contains(t, says, "x is free on this server")

	next := s.hold("x", "next")
	code, out, says = s.run("unlock", "x", "--token", token)
	assert.Equal(t, cli.Conflict, code)
	assert.Empty(t, out)
	assert.Equal(t, fmt.Sprintf("holdfast: unlock: that lease is over. next holds x, with token %d. Nothing was changed.\n", next.Token), says)
	require.NoError(t, s.Release(t.Context(), next))
}

// The whole story of somebody who frees a lock that hangs.
func TestUnlockEndsTheWork(t *testing.T) {
	const ttl = 3 * time.Second
	s := newShelf(t)
	g, err := guard.New(s, guard.TTL(ttl), guard.Label("stuck"))
	require.NoError(t, err)
	var gate fence.Gate
	var unlocked time.Time
	err = guard.Do(t.Context(), g.Name("x"), func(ctx context.Context) error {
		require.NoError(t, gate.Raise(ctx))
		code, out, _ := s.run("unlock", "x", "--token", strconv.FormatInt(int64(fence.From(ctx)), 10))
		unlocked = time.Now()
		require.Zero(t, code)
		require.Contains(t, out, "Taken from stuck")
		next, err := guard.New(s)
		require.NoError(t, err)
		require.NoError(t, guard.Do(t.Context(), next.Name("x"), func(later context.Context) error {
			assert.Greater(t, fence.From(later), fence.From(ctx))
			return gate.Raise(later)
		}))
		require.ErrorIs(t, gate.Raise(ctx), fence.ErrStale)
		<-ctx.Done()
		return context.Cause(ctx)
	})
	assert.Less(t, time.Since(unlocked), tier.Bound(ttl), "at its next renewal")
	require.ErrorIs(t, err, guard.ErrLost)
	lost, _ := errors.AsType[*guard.LostError](err)
	assert.Equal(t, guard.LostForced, lost.Reason)
}

func TestWatchTellsOfEveryChange(t *testing.T) {
	s := newShelf(t)
	l := s.hold("x", "a")
	cmd := clitest.Command(append([]string{"watch", "x"}, s.flags...)...)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	defer func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }()
	lines := bufio.NewScanner(out)
	next := func(want string) {
		t.Helper()
		require.True(t, lines.Scan())
		assert.Regexp(t, `^\d\d:\d\d:\d\d  `+want+"$", lines.Text())
	}
	next(`held       a  for \d+(\.\d)? s`)
	l.TTL = 2 * time.Minute
	l, err = s.Renew(t.Context(), l)
	require.NoError(t, err)
	next(`renewed    a`)
	require.NoError(t, s.Release(t.Context(), l))
	next(`free`)
	l = s.hold("x", "b")
	next(fmt.Sprintf(`held       b  token %d`, l.Token))
}

func TestUsageAndTrouble(t *testing.T) {
	addr := redistest.Shared(t).Addr()
	down := redistest.NewProxy(t, addr)
	down.Refuse()
	for _, tc := range []struct {
		args, says string
		code       int
	}{
		{"show --store " + addr, "name of the lock is missing", cli.Usage},
		{"show a b --store " + addr, "more than one name", cli.Usage},
		{"ls a b --store " + addr, "more than one pattern", cli.Usage},
		{"unlock a --store " + addr, "--token is missing", cli.Usage},
		{"show a --token 1 --store " + addr, "not defined: -token", cli.Usage},
		{"show a", "HOLDFAST_STORE", cli.Usage},
		{"show a --store " + down.Addr(), "refused", cli.Unavailable},
		{"ls --store " + down.Addr(), "refused", cli.Unavailable},
		{"watch a --store " + down.Addr(), "refused", cli.Unavailable},
		{"unlock a --token 1 --store " + down.Addr(), "refused", cli.Unavailable},
	} {
		code, out, says := run(strings.Fields(tc.args)...)
		assert.Equal(t, tc.code, code, tc.args)
		assert.Empty(t, out, tc.args)
		assert.Contains(t, says, tc.says, tc.args)
	}
}

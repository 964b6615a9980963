package compat_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// A case in command.txt is a line of bash after "$ ", the lines of JSON that it prints, and
// "exit CODE". Without lines of JSON the output is ignored, as standard error always is. An object
// may have more keys than are listed, and "<token>", "<time>" and "<LOW to HIGH>" stand for
// values that vary.
func TestCommandMatchesGoldenFiles(t *testing.T) {
	for _, v := range append(releases(t), current) {
		t.Run(string(v), func(t *testing.T) {
			files, _ := filepath.Glob(filepath.Join("testdata", v.golden(), "command.txt"))
			require.NotEmpty(t, files)
			if v != current {
				tier.ReleaseOnly(t, "neither a release nor its golden files change")
			}
			for _, file := range files {
				runCases(t, file, v)
			}
		})
	}
}

// changedCodes has the cases of the release whose exit code has changed on purpose, each with a step in the changelog.
var changedCodes = map[string]int{
	"holdfast jobs --prefix job: --encoded --forget %79early; holdfast jobs --prefix job: --check": 1,
}

// changedPatterns adapts the cases of the release that search for a text which has changed on purpose.
var changedPatterns = strings.NewReplacer(
	`'EXISTS tenant.holdfast_fence'`, `'EXISTS .tenant.\..holdfast_fence. ('`, // Each part of the name has quotes.
)

func runCases(t *testing.T, file string, v version) {
	env := commandEnvironment(t, v)
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	var lines []string
	for i, line := range strings.Split(string(text), "\n") {
		var code int
		if _, err := fmt.Sscanf(line, "exit %d", &code); err == nil {
			script := strings.TrimPrefix(lines[0], "$ ")
			if changed, ok := changedCodes[script]; ok && v == current {
				code = changed
			}
			if v == current {
				script = changedPatterns.Replace(script)
			}
			t.Run(fmt.Sprint(file, ":", i+1), func(t *testing.T) { runCase(t, env, script, lines[1:], code) })
			lines = nil
		} else if line != "" && line[0] != '#' {
			lines = append(lines, line)
		}
	}
	assert.Empty(t, lines, "the last case has no exit code")
}

func runCase(t *testing.T, env []string, script string, want []string, code int) {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	t.Log(script)
	// The final exit keeps bash from replacing itself, so a signal shows as 128+N.
	cmd := exec.CommandContext(ctx, "bash", "-eo", "pipefail", "-c", script+"; exit")
	cmd.Dir, cmd.Env, cmd.Stderr = t.TempDir(), env, t.Output()
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	out, err := cmd.Output()
	assert.Equal(t, code, cmd.ProcessState.ExitCode(), "exit code (%v)", err)
	if len(want) == 0 {
		return
	}
	got := strings.Split(strings.TrimSpace(string(out)), "\n")
	require.Len(t, got, len(want))
	for i := range want {
		assert.True(t, matches(decode(t, want[i]), decode(t, got[i])), "got  %s\nwant %s", got[i], want[i])
	}
}

func decode(t *testing.T, line string) (v any) {
	d := json.NewDecoder(strings.NewReader(line))
	d.UseNumber()
	require.NoError(t, d.Decode(&v), line)
	return v
}

func matches(want, got any) bool {
	if fields, ok := want.(map[string]any); ok {
		object, _ := got.(map[string]any)
		for key, field := range fields {
			if v, ok := object[key]; !ok || !matches(field, v) {
				return false
			}
		}
		return true
	}
	pattern, _ := want.(string)
	number, _ := got.(json.Number)
	var low, high float64
	if _, err := fmt.Sscanf(pattern, "<%f to %f>", &low, &high); err == nil {
		n, err := number.Float64()
		return err == nil && low <= n && n <= high
	}
	switch pattern {
	case "<token>":
		n, err := number.Int64()
		return err == nil && n > 0
	case "<time>":
		_, err := time.Parse(time.RFC3339, fmt.Sprint(got))
		return err == nil
	}
	return assert.ObjectsAreEqual(want, got)
}

// commandEnvironment starts the servers for one golden file. $REDIS works and is the default,
// $REFUSING allows no scripts, and $DOWN refuses connections.
func commandEnvironment(t *testing.T, v version) []string {
	bin := filepath.Dir(v.commandBinary(t))
	server, refusing := redistest.Start(t), redistest.Start(t)
	require.NoError(t, refusing.Client(t).Do(t.Context(), "ACL", "SETUSER", "default", "-@scripting").Err())
	down := redistest.NewProxy(t, server.Addr())
	down.Refuse()
	takeLocks(t, server)
	return []string{
		"PATH=" + bin + ":" + os.Getenv("PATH"), "TZ=UTC",
		"HOLDFAST_STORE=" + server.Addr(), "REDIS=" + server.Addr(), "REFUSING=" + refusing.Addr(), "DOWN=" + down.Addr(),
	}
}

// takeLocks creates the locks held, queued, shared and foreign.
func takeLocks(t *testing.T, server *redistest.Server) {
	rdb := server.Client(t)
	store, err := redisstore.New(rdb)
	require.NoError(t, err)
	ctx := guard.WithTrace(t.Context(), "00-0123456789abcdef0123456789abcdef-0123456789abcdef-01")
	process := func(label string, opts ...guard.Option) *guard.Guard {
		g, err := guard.New(store, append(opts, guard.Label(label), guard.TTL(time.Hour))...)
		require.NoError(t, err)
		return g
	}
	for _, name := range []guard.Name{
		process("holder").Name("held"),
		process("holder").Name("queued"),
		process("reader", guard.Shared()).Name("shared"),
		process("reader", guard.Shared()).Name("shared"),
	} {
		lock, err := guard.Acquire(ctx, name)
		require.NoError(t, err)
		t.Cleanup(func() { lock.Release() })
	}
	require.NoError(t, rdb.Set(ctx, "lock:{foreign}", "x", 0).Err())

	var waiting sync.WaitGroup
	waiter := process("waiter")
	waiting.Go(func() { guard.Do(ctx, waiter.Name("queued"), func(context.Context) error { return nil }) })
	t.Cleanup(waiting.Wait)
	poll(t, "the waiter is in the queue", func() bool {
		_, queue, err := store.Inspect(ctx, "queued")
		require.NoError(t, err)
		return len(queue) == 1
	})
}

package main

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// The test binary is the pod as well.
func TestMain(m *testing.M) {
	if os.Getenv("POD") != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

func TestTheNextPodLeadsAtOnceWhenTheLeaderIsStopped(t *testing.T) {
	server := redistest.Start(t)
	rdb := server.Client(t)
	output, pods, err := os.Pipe() // one for all, which keeps the order
	require.NoError(t, err)
	defer output.Close()
	defer pods.Close()
	lines := bufio.NewScanner(output)
	says := func(pod *exec.Cmd, what string) {
		t.Helper()
		require.True(t, lines.Scan())
		require.Regexp(t, fmt.Sprint("^", pod.Process.Pid, " ", what, "$"), lines.Text())
	}
	logs := t.TempDir()
	finds := func(follower, leader string) {
		t.Helper()
		require.Eventually(t, func() bool {
			text, _ := os.ReadFile(filepath.Join(logs, follower))
			return strings.Contains(string(text), fmt.Sprintf("the leader is at %q", leader))
		}, time.Minute, 10*time.Millisecond)
	}
	start := func(address string) *exec.Cmd {
		stderr, err := os.Create(filepath.Join(logs, address))
		require.NoError(t, err)
		defer stderr.Close()
		pod := exec.Command(os.Args[0])
		pod.Env = append(os.Environ(), "POD=1", "POD_ADDR="+address, "REDIS_ADDR="+server.Addr())
		pod.Stdout, pod.Stderr = pods, stderr
		require.NoError(t, pod.Start())
		done, err := proc.Reap(pod.Process)
		require.NoError(t, err)
		t.Cleanup(done)
		return pod
	}
	stop := func(pod *exec.Cmd) {
		require.NoError(t, pod.Process.Signal(syscall.SIGTERM))
		require.NoError(t, pod.Wait(), "it ends in order")
	}
	waiting := func() int64 { return rdb.ZCard(t.Context(), "lock:{reconciler}:q").Val() }
	wait := func(n int64) {
		require.Eventually(t, func() bool { return waiting() == n }, time.Minute, 10*time.Millisecond)
	}

	first := start("pod-1")
	says(first, "leads from 0")
	second := start("pod-2")
	wait(1)
	third := start("pod-3")
	wait(2)
	finds("pod-3", "pod-1")
	store, err := redisstore.New(rdb)
	require.NoError(t, err)
	locks, err := guard.New(store)
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		_, saved, _ := guard.Load[int64](t.Context(), locks.Name("reconciler"))
		return saved
	}, time.Minute, 10*time.Millisecond)

	stop(second)
	assert.Equal(t, int64(1), waiting(), "nobody waits for a pod that is gone")
	began := time.Now()
	stop(first)
	says(first, "ends")
	says(third, `leads from [1-9]\d*`)
	assert.Less(t, time.Since(began), 10*time.Second, "its lease would have stood for 20 s at least")
	finds("pod-3", "pod-3")
	stop(third)
	says(third, "ends")
}

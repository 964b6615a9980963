//go:build unix

package proc_test

import (
	"fmt"
	"io"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

func script(text string) proc.Command {
	return proc.Command{Path: "/bin/sh", Args: []string{"-c", text}}
}

func TestAChildAnswersAndLeavesItsOutputBehind(t *testing.T) {
	c := proc.UseChild(t, script(`cat; printf 'no JSON\nlast\nincomplete'; echo why >&2; exit 3`))
	require.NoError(t, c.Send([]int{1, 2}))
	var got []int
	require.NoError(t, c.Receive(&got))
	require.Equal(t, []int{1, 2}, got)
	require.EqualError(t, c.Wait(), "exit status 3")
	require.Equal(t, "why\n", c.Stderr())
	require.ErrorContains(t, c.Receive(&got), "no JSON")
	require.Equal(t, []string{"last"}, slices.Collect(c.Lines()))
	require.ErrorContains(t, c.Await("more"), "ended before")
}

func TestAFrozenChildAnswersOnlyOnceItIsThawed(t *testing.T) {
	c := proc.UseChild(t, script("exec cat"))
	require.NoError(t, c.Freeze())
	require.NoError(t, c.Freeze())
	require.NoError(t, c.Send(1))
	require.NoError(t, c.Thaw())
	require.NoError(t, c.Await("1"))
	require.NoError(t, c.Freeze())
	require.NoError(t, c.Send(2))
	c.Kill()
	require.Empty(t, slices.Collect(c.Lines()))
}

func TestKillEndsAChildOfTheChildThatKeepsItsOutputOpen(t *testing.T) {
	c := proc.UseChild(t, script("(sleep 60; echo survived) & echo ready; wait"))
	require.NoError(t, c.Await("ready"))
	c.Kill()
	require.Empty(t, slices.Collect(c.Lines()))
}

func TestAFrozenChildEndsWithItsKilledParent(t *testing.T) {
	const env = "PROC_TEST_PARENT"
	if os.Getenv(env) != "" {
		// The child and its child keep this process's output open while they live, and ignore the
		// SIGHUP that an orphaned process group may get.
		command := script("trap '' HUP; sleep 600 & echo ready; wait")
		command.Stderr = os.Stdout
		c := proc.UseChild(t, command)
		require.NoError(t, c.Await("ready"))
		require.NoError(t, c.Freeze())
		fmt.Println("frozen")
		_, _ = io.Copy(io.Discard, os.Stdin)
		return
	}
	parent := proc.Rerun(t, t.Name(), env+"=1")
	require.NoError(t, parent.Await("frozen"))
	parent.Kill()
	ended := make(chan error, 1)
	go func() { _, err := io.ReadAll(parent.Out); ended <- err }()
	select {
	case err := <-ended:
		require.NoError(t, err)
	case <-time.After(time.Minute):
		t.Fatal("the child has outlived its parent")
	}
}

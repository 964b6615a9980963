//go:build unix

package redisstore_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

const childAddr = "HOLDFAST_TEST_CHILD"

// TestChildProcess is the work of a process started by child, and nothing
// otherwise. It holds "x" until its standard input ends or the lease is lost.
func TestChildProcess(t *testing.T) {
	addr := os.Getenv(childAddr)
	if addr == "" {
		return
	}
	rdb := redis.NewClient(&redis.Options{Addr: addr})
	store, err := redisstore.New(rdb)
	require.NoError(t, err)
	g, err := guard.New(store, guard.TTL(600*time.Millisecond))
	require.NoError(t, err)
	over := make(chan struct{})
	go func() { _, _ = io.Copy(io.Discard, os.Stdin); close(over) }()
	err = guard.Do(context.Background(), g.Name("x"), func(ctx context.Context) error {
		fmt.Println("\nentered", fence.From(ctx))
		select {
		case <-ctx.Done():
			fmt.Println("\nended", time.Now().UnixMilli(), guard.Holds(ctx, g.Name("x")))
		case <-over:
		}
		return nil
	})
	fmt.Println("\nreturned", err)
}

// process is a holder or waiter that can be stopped in its tracks.
type process struct {
	*proc.Child
	lines  chan string
	output strings.Builder // complete once lines is closed
}

func child(t *testing.T, s *redistest.Server) *process {
	t.Helper()
	return start(t, "TestChildProcess", childAddr+"="+s.Addr())
}

// start runs a test of this binary in a process of its own.
func start(t *testing.T, test, env string) *process {
	t.Helper()
	p := &process{Child: proc.Rerun(t, test, env), lines: make(chan string, 16)}
	go func() {
		defer close(p.lines)
		for line := range p.Lines() {
			fmt.Fprintln(&p.output, line)
			for _, word := range []string{"entered", "ended", "sent", "returned"} {
				if strings.HasPrefix(line, word) {
					p.lines <- line
				}
			}
		}
	}()
	t.Cleanup(func() {
		p.Kill()
		for range p.lines {
		}
	})
	return p
}

// passed waits for the end of the process, and checks that none of its assertions failed.
func (p *process) passed(t *testing.T) {
	t.Helper()
	for range p.lines {
	}
	assert.NoError(t, p.Wait(), p.output.String())
}

func (p *process) line(t *testing.T) string {
	t.Helper()
	select {
	case l := <-p.lines:
		return l
	case <-time.After(time.Minute):
		require.FailNow(t, "the process says nothing")
		return ""
	}
}

// The waiter stands still while it is granted the name, its window ends and a
// third process takes over. Awake, it reads the grant and must not believe it.
func TestAWaiterStoppedAcrossItsGrantDoesNotEnter(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t)
	g := newGuard(t, rdb)
	held, err := guard.Acquire(t.Context(), g.Name("x"))
	require.NoError(t, err)
	p := child(t, s)
	isQueued(t, rdb, "x", 1)
	require.NoError(t, p.Freeze())
	require.NoError(t, held.Release())
	third, err := guard.Acquire(t.Context(), g.Name("x"))
	require.NoError(t, err)
	require.NoError(t, p.Thaw())
	isQueued(t, rdb, "x", 1)
	time.Sleep(300 * time.Millisecond)
	assert.Empty(t, p.lines, "two holders")
	require.NoError(t, third.Context().Err())
	require.NoError(t, third.Release())
	var token int64
	_, err = fmt.Sscanf(p.line(t), "entered %d", &token)
	require.NoError(t, err)
	assert.Greater(t, token, int64(third.Token()))
	require.NoError(t, p.In.Close())
	assert.Equal(t, "returned <nil>", p.line(t))
	nothingLeft(t, s, "")
}

// A holder stands still beyond its lease while another enters. Awake, it knows.
func TestAHolderStoppedBeyondItsLeaseKnowsWhenAwake(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t)
	p := child(t, s)
	require.Contains(t, p.line(t), "entered")
	require.NoError(t, p.Freeze())
	g := newGuard(t, rdb)
	next, err := guard.Acquire(t.Context(), g.Name("x"))
	require.NoError(t, err)
	before := value(t, rdb, leaseKey("x"))
	time.Sleep(100 * time.Millisecond)
	awake := time.Now()
	require.NoError(t, p.Thaw())
	var at int64
	var holds bool
	_, err = fmt.Sscanf(p.line(t), "ended %d %t", &at, &holds)
	require.NoError(t, err)
	assert.False(t, holds)
	assert.Less(t, time.UnixMilli(at).Sub(awake), tier.Bound(time.Second))
	assert.Contains(t, p.line(t), "is over")
	assert.Equal(t, before[1:], value(t, rdb, leaseKey("x"))[1:])
	require.NoError(t, next.Context().Err())
	require.NoError(t, next.Release())
}

// Processes that were killed while they waited cost their windows, not more.
func TestDeadWaitersAreSteppedOver(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t)
	g := newGuard(t, rdb)
	held, err := guard.Acquire(t.Context(), g.Name("x"))
	require.NoError(t, err)
	var dead []*process
	for range 5 {
		dead = append(dead, child(t, s))
	}
	isQueued(t, rdb, "x", 5)
	for _, p := range dead {
		require.NoError(t, p.Freeze()) // as good as dead, and sends no FIN
	}
	live := newGuard(t, rdb)
	done := make(chan error, 1)
	var entered time.Time
	go func() {
		done <- guard.Do(t.Context(), live.Name("x"), func(context.Context) error { entered = time.Now(); return nil })
	}()
	isQueued(t, rdb, "x", 6)
	require.NoError(t, held.Release())
	released := time.Now()
	require.NoError(t, <-done)
	assert.Less(t, entered.Sub(released), tier.Bound(5*time.Second), "liveness and one claim window")
}

package look_test

import (
	"bytes"
	"crypto/rand"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/command/clitest"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func TestMain(m *testing.M) { clitest.Main(m.Run) }

// shelf is a prefix of a server, so that a test is alone there.
type shelf struct {
	*testing.T
	*redisstore.Store
	flags []string
}

func newShelf(t *testing.T) *shelf {
	t.Helper()
	s, prefix := redistest.Shared(t), redistest.Unique(t)+":"
	store, err := redisstore.New(s.Client(t), redisstore.Prefix(prefix))
	require.NoError(t, err)
	return &shelf{t, store, []string{"--store", s.Addr(), "--prefix", prefix}}
}

// hold takes a name for a minute.
func (s *shelf) hold(name, label string) guard.Lease {
	s.Helper()
	l, err := s.Acquire(s.Context(), request(name, label))
	require.NoError(s, err)
	return l
}

// wait puts label into the line for a name, for two seconds.
func (s *shelf) wait(name, label string) guard.Request {
	s.Helper()
	r := request(name, label)
	r.Queue = true
	require.Eventually(s, func() bool {
		_, err := s.Acquire(s.Context(), r)
		require.ErrorIs(s, err, guard.ErrHeld)
		_, line, err := s.Inspect(s.Context(), name)
		return err == nil && len(line) > 0 && line[len(line)-1].Holder == label
	}, time.Minute, 5*time.Millisecond)
	return r
}

func request(name, label string) guard.Request {
	return guard.Request{
		Name: name, Owner: rand.Text()[:22], TTL: time.Minute, Label: label,
		Trace: "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
	}
}

// run runs holdfast on the shelf.
func (s *shelf) run(args ...string) (code int, out, says string) {
	s.Helper()
	return run(append(args[:1:1], append(s.flags, args[1:]...)...)...)
}

func run(args ...string) (code int, out, says string) {
	cmd := clitest.Command(args...)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	_ = cmd.Run()
	return cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()
}

package zookeeper

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

const (
	members     = 3
	settleLimit = 2 * time.Minute // It is ample for an election on a busy machine.
)

// Ensemble is the three members of an ensemble.
type Ensemble []*proc.Server

// UseEnsemble starts an ensemble for the rest of the test, and returns once all members serve.
func UseEnsemble(t testing.TB) Ensemble {
	t.Helper()
	settings := peers(t)
	specs := make([]proc.Spec, members)
	for i := range specs {
		specs[i] = member(i+1, settings)
	}
	servers, err := proc.StartAll(specs...)
	proc.Check(t, err)
	for _, s := range servers {
		t.Cleanup(s.Close)
	}
	_, err = Ensemble(servers).Leader()
	proc.Check(t, err)
	return servers
}

// UseReadOnly starts one member of an ensemble, and returns once that has given up on the others and is read-only.
func UseReadOnly(t testing.TB) *proc.Server {
	t.Helper()
	spec := member(1, peers(t))
	args := spec.Args
	spec.Args = func(dir string, port int) []string {
		return append([]string{"-Dreadonlymode.enabled=true"}, args(dir, port)...)
	}
	spec.Ready = "Read-only server started"
	return proc.Use(t, spec)
}

// peers returns the lines of zoo.cfg that name the members.
func peers(t testing.TB) (lines []string) {
	port := func() int {
		port, err := proc.TakePort(false)
		proc.Check(t, err)
		t.Cleanup(func() { proc.GivePort(port) })
		return port
	}
	for id := 1; id <= members; id++ {
		lines = append(lines, fmt.Sprintf("server.%d=127.0.0.1:%d:%d", id, port(), port()))
	}
	return lines
}

// Leader waits until all members serve, and returns the one that leads.
func (e Ensemble) Leader() (*proc.Server, error) {
	for limit := time.Now().Add(settleLimit); time.Now().Before(limit); time.Sleep(20 * time.Millisecond) {
		var modes []string
		for _, s := range e {
			modes = append(modes, Mode(s.Addr()))
		}
		if leader := slices.Index(modes, "leader"); leader >= 0 && !slices.Contains(modes, "") {
			return e[leader], nil
		}
	}
	return nil, errors.New("zookeeper: the ensemble has elected no leader")
}

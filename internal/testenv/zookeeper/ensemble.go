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

// syncBySnapshot makes the leader send all its data to a member that joins. By default it sends only the missing
// transactions. If that fails twice in a row while clients write, a member of version 3.8.0 can apply old
// transactions after newer ones, and then serves outdated nodes.
//
// Source: syncWithLeader in Learner.java, which the fix for ZOOKEEPER-4394 changed in 3.9.3.
const syncBySnapshot = "-Dzookeeper.forceSnapshotSync=true"

// Ensemble is the three members of an ensemble.
type Ensemble []*proc.Server

// UseEnsemble starts an ensemble for the rest of the test, and returns once all members serve.
func UseEnsemble(t testing.TB) Ensemble {
	t.Helper()
	settings := peers(t)
	specs := make([]proc.Spec, members)
	for i := range specs {
		specs[i] = withProperty(member(i+1, settings), syncBySnapshot)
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
	spec := withProperty(member(1, peers(t)), "-Dreadonlymode.enabled=true")
	spec.Ready = "Read-only server started"
	return proc.Use(t, spec)
}

// withProperty adds the option for a system property to the arguments of the Java runtime.
func withProperty(spec proc.Spec, option string) proc.Spec {
	args := spec.Args
	spec.Args = func(dir string, port int) []string {
		return append([]string{option}, args(dir, port)...)
	}
	return spec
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

// Package failover checks that the Redis store keeps locks, jobs and values safe while
// Sentinel or a Cluster replaces a primary. The README of the fault suite describes the method.
package failover

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/holdfast-go/holdfast/internal/lab/faults/tb"
)

// Topology is the mechanism that promotes a replica.
type Topology string

// The topologies.
const (
	Sentinel Topology = "sentinel"
	Cluster  Topology = "cluster"
)

// Fault is the cause of a failover.
type Fault string

// The faults.
const (
	Planned  Fault = "planned"
	Crash    Fault = "crash"
	CutLink  Fault = "cut-link"
	Isolated Fault = "old-primary-alive"
	Frozen   Fault = "frozen"
)

// Scenario describes one failover.
type Scenario struct {
	Topology Topology
	Fault    Fault
	Replicas int // of each primary
	Wait     int // the argument of redisstore.Replicas, or Default

	// Late is for the Default. One client stays on the former primary, and a replica that is cut off is promoted only after
	// the clients have given it up. With the option, a client always stays.
	Late bool
}

// Default is the [Scenario.Wait] that leaves the option out.
const Default = -1

func (s Scenario) String() string {
	name := fmt.Sprintf("%s/%s/replicas=%d", s.Topology, s.Fault, s.Replicas)
	switch {
	case s.Late:
		return name + "/default/late"
	case s.Wait == Default:
		return name + "/default"
	}
	return fmt.Sprintf("%s/wait=%d", name, s.Wait)
}

// control reports whether the option makes clients wait for fewer than all replicas.
func (s Scenario) control() bool { return s.Wait != Default && s.Wait < s.Replicas }

// isSafe reports whether the manual promises that there is no violation.
func (s Scenario) isSafe() bool { return !s.control() && !s.Late }

// Result is the outcome of one trial.
type Result struct {
	Scenario
	Checked    int                    // grants, runs and values
	Violations map[Violation][]string // a description of each
	Resumed    time.Duration          // from the return of all replicas until every client had had a lock
	Err        error                  // why the trial did not finish, for example because locks did not resume
}

// run starts servers and clients, causes one failover, and judges what the clients saw.
func run(s Scenario) Result {
	r, h := Result{Scenario: s}, newHistory()
	r.Err = tb.Run(s.String(), func(t *tb.T) {
		d := deploy(t, s)
		w := startWorkload(t, d, s, h)
		w.awaitProgress("before the failover", time.Now(), activities...)
		time.Sleep(rand.N(2 * step)) // The fault should hit any phase of a call.
		failOver(s, d, w)
		d.awaitReplicas()
		healed := time.Now()
		for i := range clients {
			w.awaitProgress("after the failover", healed, lockBy(i))
		}
		r.Resumed = time.Since(healed)
		w.awaitProgress("after the failover", healed, activities...)
		w.stop()
		w.audit()
	})
	r.Checked, r.Violations = h.judge()
	return r
}

// failOver injects the fault, waits for the promotion, and removes the fault.
func failOver(s Scenario, d *deployment, w *workload) {
	old := d.nodes[0]
	switch s.Fault {
	case Planned:
		d.switchOver()
	case Crash:
		old.Kill()
		d.elect(d.nodes[1:])
		old.Restart()
	case Frozen:
		old.Freeze()
		d.elect(d.nodes[1:])
		old.Thaw()
	case CutLink:
		defer d.nodes[1].cutReplication()()
		if !s.isSafe() {
			w.awaitProgress("without replication", time.Now(), activities...)
		}
		time.Sleep(rand.N(ttl))
		old.Kill()
		d.elect(d.nodes[1:2])
		old.Restart()
	case Isolated:
		defer d.nodes[1].cutReplication()()
		defer d.isolate()()
		d.elect(d.nodes[1:2])
		time.Sleep(ttl + ttl/2) // Both primaries serve until the replicated leases have expired.
	}
}

// patience only ends a trial that is stuck, so it is far above what a busy machine needs.
const patience = 90 * time.Second

// await repeats try until it succeeds.
func await(t testing.TB, what string, try func() error) {
	for start := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		err := try()
		if err == nil {
			return
		}
		if time.Since(start) > patience {
			t.Fatalf("%s: after %v: %v", what, patience, err)
		}
	}
}

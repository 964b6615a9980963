package failover

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// Plan returns the scenarios with match in their name: those that must be safe rounds times, and the others once.
func Plan(rounds int, match string) []Scenario {
	var unsafe, safe []Scenario
	for _, topology := range []Topology{Sentinel, Cluster} {
		for _, fault := range []Fault{Planned, Crash, CutLink, Isolated, Frozen} {
			with := func(replicas, wait int) Scenario {
				return Scenario{Topology: topology, Fault: fault, Replicas: replicas, Wait: wait}
			}
			late := with(1, Default)
			late.Late = true
			safe, unsafe = append(safe, with(1, 1), with(2, 2)), append(unsafe, with(1, 0), late)
			if fault != Isolated { // Its replica is cut off for longer than the default demands it.
				safe = append(safe, with(1, Default), with(2, Default))
			}
		}
		unsafe = append(unsafe, Scenario{Topology: topology, Fault: CutLink, Replicas: 2, Wait: 1})
	}
	return slices.DeleteFunc(append(unsafe, slices.Repeat(safe, max(0, rounds))...), func(s Scenario) bool {
		return !strings.Contains(s.String(), match)
	})
}

// Results are the outcomes of a plan, in its order.
type Results []Result

// RunAll runs a trial of each scenario, parallel at a time, and logs each outcome.
func RunAll(plan []Scenario, parallel int, logf func(string, ...any)) Results {
	results, permits := make(Results, len(plan)), make(chan struct{}, parallel)
	var trials sync.WaitGroup
	for i, s := range plan {
		permits <- struct{}{}
		trials.Go(func() {
			defer func() { <-permits }()
			start := time.Now()
			results[i] = run(s)
			logf("%v took %v: %d checked, %d kinds of violation, error: %v",
				s, time.Since(start).Round(time.Second), results[i].Checked, len(results[i].Violations), results[i:i+1].Err())
		})
	}
	trials.Wait()
	return results
}

// Err reports the trials that did not finish, and the violations in scenarios that must be safe.
func (rs Results) Err() (err error) {
	for _, r := range rs {
		err = errors.Join(err, r.Err)
		if r.isSafe() && len(r.Violations) > 0 {
			err = errors.Join(err, fmt.Errorf("%v: %q", r.Scenario, r.Violations))
		}
	}
	return err
}

// CheckControls reports each kind of violation that no control of a topology has shown.
func (rs Results) CheckControls() (err error) {
	for _, topology := range []Topology{Sentinel, Cluster} {
		controls := rs.where(func(r Result) bool { return r.control() && r.Topology == topology })
		for _, v := range violations {
			if controls.count(v) == 0 {
				err = errors.Join(err, fmt.Errorf("no control of %s shows %q, so its absence proves nothing", topology, v))
			}
		}
	}
	return err
}

func (rs Results) where(keep func(Result) bool) Results {
	return slices.DeleteFunc(slices.Clone(rs), func(r Result) bool { return !keep(r) })
}

func (rs Results) count(v Violation) (n int) {
	for _, r := range rs {
		n += len(r.Violations[v])
	}
	return n
}

package main

import (
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-go/holdfast/internal/bench/against"
	"github.com/holdfast-go/holdfast/internal/bench/work"
)

// errNothingMeasured ends a run whose plan was valid, but which has no result.
var errNothingMeasured = errors.New("nothing was measured, because the servers of the selected workloads are missing")

// plan returns the workloads that the flags select. It fails if they select nothing, since an empty
// report would pass for one without a missed goal.
func (c *config) plan() ([]work.Workload, error) {
	named, err := c.namedWorkloads()
	if err != nil {
		return nil, err
	}
	var plan []work.Workload
	for _, w := range named {
		w, hasShapes := w.WithShapes(c.shape)
		if hasShapes {
			plan = append(plan, c.withLength(w))
		}
	}
	if len(plan) == 0 {
		return nil, fmt.Errorf("-s: no shape of the selected workloads has %q in its name", c.shape)
	}
	if against.Commit() != "" { // The parent has checked the contestants, and an older commit may lack some.
		return plan, nil
	}
	if !slices.ContainsFunc(plan, func(w work.Workload) bool { return w.Measures(c.contestants) }) {
		return nil, fmt.Errorf("-c: none of %q takes part in the selected workloads and shapes", c.contestants)
	}
	return plan, nil
}

// namedWorkloads returns those of -w, or else all that this kind of run has.
func (c *config) namedWorkloads() ([]work.Workload, error) {
	all := work.Full()
	switch {
	case c.against != "":
		all = work.Turns()
	case c.quick:
		all = work.Quick()
	}
	if len(c.workloads) == 0 {
		return all, nil
	}
	var known []string
	for _, w := range all {
		known = append(known, w.Name)
	}
	for _, name := range c.workloads {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("-w: no workload %q; this run has %v", name, known)
		}
	}
	return slices.DeleteFunc(all, func(w work.Workload) bool { return !slices.Contains(c.workloads, w.Name) }), nil
}

// withLength applies -reps and -dur to w.
func (c *config) withLength(w work.Workload) work.Workload {
	if c.reps > 0 {
		w.Load.Reps, w.Load.Outages = c.reps, 0
		for i := range w.Load.Shapes {
			w.Load.Shapes[i].Reps = 0
		}
	}
	if c.dur > 0 {
		w.Load.Dur = c.dur
	}
	return w
}

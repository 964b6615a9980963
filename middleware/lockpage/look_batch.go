package lockpage

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"time"
)

// inspectInTurn inspects a batch of the locks that may have a queue, and counts those that remain unknown.
func (ls *looks) inspectInTurn(ctx context.Context, local inUse) {
	v := &ls.survey
	all := v.candidates(local)
	due := slices.DeleteFunc(slices.Clone(all), func(c candidate) bool {
		a := v.answers[c.name]
		wasProbed := !a.tried.Before(v.at)
		isOutdatedByScan := a.err == nil && !v.isInspected(a)
		return wasProbed && !isOutdatedByScan
	})
	for name := range batch(inTurn(due)) {
		ls.inspect(ctx, name, lookLimit)
	}
	v.uninspected = 0
	for _, c := range all {
		if !c.rests && !v.isInspected(v.answers[c.name]) {
			v.uninspected++
		}
	}
}

// candidate is a lock that may have a queue.
type candidate struct {
	name   string
	urgent bool // Somebody is known to wait for it.
	rests  bool // It is in a cool-down or has a cached result.
	tried  time.Time
	age    time.Duration // of its oldest hold
}

func (v *survey) candidates(local inUse) []candidate {
	found := map[string]candidate{}
	add := func(name string, urgent, rests bool) {
		a := v.answers[name]
		found[name] = candidate{name: name, urgent: urgent || len(a.queue) > 0, rests: rests, tried: a.tried, age: a.oldestHold()}
	}
	for name, a := range v.answers {
		if a.isTaken() {
			add(name, false, a.rests())
		}
	}
	for _, name := range local.others {
		add(name, false, false)
	}
	for _, name := range local.urgent {
		add(name, true, false)
	}
	return slices.Collect(maps.Values(found))
}

// inTurn orders locks so that each is inspected sooner or later. Urgent ones get up to half of a
// batch ahead of their turn, and of the locks that are new the oldest hold comes first.
func inTurn(due []candidate) []string {
	slices.SortFunc(due, func(a, b candidate) int {
		return cmp.Or(trueFirst(!a.rests, !b.rests), a.tried.Compare(b.tried), cmp.Compare(b.age, a.age), cmp.Compare(a.name, b.name))
	})
	var ahead, behind []string
	for _, c := range due {
		if c.urgent && len(ahead) < lookAt/2 {
			ahead = append(ahead, c.name)
		} else {
			behind = append(behind, c.name)
		}
	}
	return append(ahead, behind...)
}

// batch yields the first names, for as long as a look has time.
func batch(names []string) iter.Seq[string] {
	return func(yield func(string) bool) {
		began := time.Now()
		for _, name := range names[:min(len(names), lookAt)] {
			if time.Since(began) >= batchLimit || !yield(name) {
				return
			}
		}
	}
}

package lottery

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Repeat plays the play with a name such as "memory/17" again. For each kind of
// finding it looks for the parts that are enough for it, and prints them and what
// happened then.
func Repeat(name string, side int, say func(format string, args ...any)) (found bool, err error) {
	on, text, _ := strings.Cut(name, "/")
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil || !slices.Contains(Grounds, Ground(on)) {
		return false, fmt.Errorf("no play is called %q", name)
	}
	if err := missing(Ground(on)); err != nil {
		return false, err
	}
	if Ground(on).swaps() { // Each process starts a large server.
		side = min(side, 2)
	}
	var r Report
	keep := func(one Report) { r = one }
	if err := Run([]Order{{On: Ground(on), Seed: seed, Tell: true}}, 1, keep); err != nil {
		return false, err
	}
	say("%v\n%s", New(r.On, seed), strings.Join(r.Log, "\n"))
	seen := map[string]bool{}
	for _, f := range r.Found {
		if seen[f.Kind] {
			continue
		}
		seen[f.Kind] = true
		less, err := shrink(r, f.Kind, side)
		if err != nil {
			return true, err
		}
		say("\nEnough for %q:\n%v\n%s", f.Kind, New(r.On, seed).Without(less.Without), strings.Join(less.Log, "\n"))
	}
	return len(r.Found) > 0, nil
}

// shrink leaves parts out of a play, first many at a time, as long as something of
// a kind is found.
func shrink(r Report, kind string, side int) (Report, error) {
	parts := New(r.On, r.Seed).Parts()
	for size := (parts + 1) / 2; size > 0; {
		var orders []Order
		for from := 0; from < parts; from += size {
			if o := r.without(from, min(from+size, parts)); len(o.Without) > len(r.Without) {
				orders = append(orders, o)
			}
		}
		before, all := len(r.Without), r.Order // without all that could be left out alone
		fits := func(less Report) {
			if !slices.ContainsFunc(less.Found, func(f Finding) bool { return f.Kind == kind }) {
				return
			}
			if len(less.Without) > len(r.Without) {
				r = less
			}
			for _, i := range less.Without {
				all = all.without(i, i+1)
			}
		}
		if err := Run(orders, side, fits); err != nil {
			return r, err
		}
		if err := Run([]Order{all}, 1, fits); err != nil {
			return r, err
		}
		if len(r.Without) == before || len(r.Without) == len(all.Without) {
			size /= 2
		}
	}
	return r, nil
}

// without leaves more parts out, those from one number up to another.
func (o Order) without(from, to int) Order {
	o.Without = slices.Clone(o.Without)
	for i := from; i < to; i++ {
		if !slices.Contains(o.Without, i) {
			o.Without = append(o.Without, i)
		}
	}
	return o
}

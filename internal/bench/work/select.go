package work

import (
	"slices"
	"strings"
)

// WithShapes returns w with only the shapes that have text in their names, and reports whether any is left.
func (w Workload) WithShapes(text string) (Workload, bool) {
	switch w.Name {
	case "w1":
		return w, strings.Contains(w1Shape.String(), text)
	case "w6":
		w.Load.condition = text
		return w, len(w.Load.conditions()) > 0
	}
	isLeftOut := func(s Shape) bool { return !strings.Contains(s.String(), text) }
	w.Load.Shapes = slices.DeleteFunc(slices.Clone(w.Load.Shapes), isLeftOut) // Workloads share their lists.
	return w, len(w.Load.Shapes) > 0
}

// Measures reports whether one of the named contestants takes part in w. Without names all contestants count.
func (w Workload) Measures(names []string) bool {
	r := Run{Names: names}
	takesPart := func(s Shape) bool { return len(r.of(w.Name, s)) > 0 }
	if len(w.Load.Shapes) == 0 { // W1 and W6 have shapes of their own, which are open to all.
		return takesPart(Shape{})
	}
	return slices.ContainsFunc(w.Load.Shapes, takesPart)
}

// contestantsOf returns the workload whose contestants take part in a shape of this one.
func contestantsOf(workload string, s Shape) string {
	switch {
	case workload == "w11":
		return "w10"
	case workload == "w12" && s.One:
		return "w3"
	case workload == "w12":
		return "w2"
	}
	return workload
}

package lockpage

import (
	"fmt"
	"strings"

	"github.com/holdfast-go/holdfast/guard/job"
)

const stripRuns = 20

// runMark is an index into markShapes.
type runMark uint8

// markShapes are SVG paths in a cell of 10 by 20. They can be told apart without their colors.
var markShapes = [...]stripPath{
	{job.Succeeded, "m1 10h8v9h-8z"},
	{job.Running, "m1 9l8 5l-8 5z"},
	{job.Failed, "m1 1h8v18h-8z"},
	{job.Dead, "m1 1h8v18h-8zm2 2v14h4v-14z"},
	{job.Missed, "m1 16h8v3h-8z"},
	{job.Unknown, "m1 1h8v3h-8zm0 15h8v3h-8z"},
	{job.Paused, "m1 10h3v9h-3zm5 0h3v9h-3z"},
	{job.Replaced, "m3 15h4v4h-4z"},
}

// markOf returns an index beyond markShapes for a state of a later release, which leaves a gap.
func markOf(state job.State) (mark runMark) {
	for int(mark) < len(markShapes) && markShapes[mark].State != state {
		mark++
	}
	return mark
}

// strip is a picture of the last runs, with the newest on the right.
type strip struct {
	Label string
	Paths []stripPath
}

type stripPath struct {
	State job.State
	Path  string
}

func drawStrip(marks []runMark) strip {
	if len(marks) == 0 {
		return strip{Label: "no runs"}
	}
	var paths []stripPath
	var counts []string
	for kind, shape := range markShapes {
		var cells []string
		for age, mark := range marks[:min(len(marks), stripRuns)] {
			if int(mark) == kind {
				cells = append(cells, fmt.Sprintf("M%d 0%s", 10*(stripRuns-1-age), shape.Path))
			}
		}
		if len(cells) > 0 {
			paths = append(paths, stripPath{shape.State, strings.Join(cells, "")})
			counts = append(counts, fmt.Sprint(len(cells), " ", shape.State))
		}
	}
	return strip{strings.Join(counts, ", "), paths}
}

package lottery

import (
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-go/holdfast/internal/lab/faults/world"
)

// Total is what many plays on a ground came to.
type Total struct {
	On     Ground
	Plays  int
	Calls  int
	Grants int // how often work began under a lock
	Keeps  int // calls on a lease that the Guard had kept: without a request
	Overs  int // names that went from one process to another
	Faults map[world.Fault]int

	had   map[string]int            // plays that have a trait
	found map[string]map[uint64]int // by kind and seed: index of the finding
	what  map[uint64][]Finding
}

// Add takes in a play.
func (t *Total) Add(r Report) {
	if t.had == nil {
		t.had, t.found, t.what = map[string]int{}, map[string]map[uint64]int{}, map[uint64][]Finding{}
		t.Faults = map[world.Fault]int{}
	}
	for _, f := range r.Faults {
		t.Faults[f]++
	}
	t.Plays++
	t.Calls += r.Calls
	t.Grants += r.Grants
	t.Keeps += r.Keeps
	t.Overs += r.Overs
	for trait := range New(r.On, r.Seed).traits() {
		t.had[trait]++
	}
	for i, f := range r.Found {
		if t.found[f.Kind] == nil {
			t.found[f.Kind] = map[uint64]int{}
		}
		if _, known := t.found[f.Kind][r.Seed]; !known {
			t.found[f.Kind][r.Seed] = i
		}
		t.what[r.Seed] = r.Found
	}
}

func (t *Total) String() string {
	return fmt.Sprintf("%d plays in %s: %d calls, %d of them on a kept lease, %d grants, %d names that went from one process to another, %d kinds of findings",
		t.Plays, t.On, t.Calls, t.Keeps, t.Grants, t.Overs, len(t.found))
}

var number = regexp.MustCompile(` \d.*`)

// traits are the words that describe p, without their numbers.
func (p *Play) traits() map[string]bool {
	words := strings.Split(p.Service.String(), ", ")
	for _, s := range p.Guards {
		words = append(words, strings.Split(s.String(), ", ")...)
	}
	for _, c := range p.Calls {
		words = append(words, strings.Split(c.String(), ", ")...)
	}
	all := map[string]bool{}
	for _, w := range words {
		all[number.ReplaceAllString(w, "")] = true
	}
	for _, e := range p.Events {
		all[string(e.Fault)] = true
	}
	delete(all, "")
	return all
}

// Group is plays that went wrong in the same way, and have something in common
// that is rare among all plays.
type Group struct {
	Kind  string
	Trait string // empty if there is none
	Seeds []uint64
}

const (
	chance  = 0.001 // that plays have a trait in common by accident, at most
	telling = 0.6   // of the plays of a kind have it, at least
)

// Groups puts what was found into groups, the most frequent kind first.
func (t *Total) Groups() (list []Group) {
	for _, kind := range slices.Sorted(maps.Keys(t.found)) {
		seeds := slices.Sorted(maps.Keys(t.found[kind]))
		for len(seeds) > 0 {
			trait := t.common(seeds)
			g := Group{Kind: kind, Trait: trait}
			var rest []uint64
			for _, s := range seeds {
				if trait == "" || New(t.On, s).traits()[trait] {
					g.Seeds = append(g.Seeds, s)
				} else {
					rest = append(rest, s)
				}
			}
			list, seeds = append(list, g), rest
		}
	}
	return list
}

// common is the trait that sets seeds apart most.
func (t *Total) common(seeds []uint64) (best string) {
	had := map[string]int{}
	for _, s := range seeds {
		for trait := range New(t.On, s).traits() {
			had[trait]++
		}
	}
	most := 0.0
	for _, trait := range slices.Sorted(maps.Keys(had)) {
		usual := float64(t.had[trait]) / float64(t.Plays)
		share := float64(had[trait]) / float64(len(seeds))
		if more := share - usual; more > most && share >= telling && math.Pow(usual, float64(had[trait])) < chance {
			best, most = trait, more
		}
	}
	return best
}

// Lines say what was found, and how to see it again.
func (t *Total) Lines() (lines []string) {
	for _, g := range t.Groups() {
		line := fmt.Sprintf("%s: %d of %d plays in %s", g.Kind, len(g.Seeds), t.Plays, t.On)
		if g.Trait != "" {
			line += fmt.Sprintf("; all have %q, as %.0f %% of all plays do", g.Trait, 100*float64(t.had[g.Trait])/float64(t.Plays))
		}
		first := g.Seeds[0]
		lines = append(lines, fmt.Sprintf("%s\n    %s\n    go run . lottery %s/%d", line, t.what[first][t.found[g.Kind][first]].What, t.On, first))
	}
	return lines
}

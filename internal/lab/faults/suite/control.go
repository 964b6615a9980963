package suite

import (
	"context"
	"fmt"
	"os"

	"github.com/holdfast-go/holdfast/internal/lab/faults/tb"
	"github.com/holdfast-go/holdfast/internal/lab/faults/world"
	"github.com/holdfast-go/holdfast/internal/lab/mutate"
)

// Caught is a member of the control group, and how it was found out.
type Caught struct {
	Variant string
	Seeds   int
	How     string // empty if it was not
}

// control plays with each broken variant what must find it.
func (s Share) control(o Options) []Caught {
	o.Save = "" // These histories are meant to fail.
	found := make([]Caught, 1+len(Scenes))
	jobs := []func(){func() { found[0] = s.unfenced(o) }}
	for i, scene := range Scenes {
		jobs = append(jobs, func() { found[i+1] = s.broken(scene, o) })
	}
	parallel(jobs, 2*s.Side)
	return found
}

// unfenced is a storage that does not compare tokens, behind locks that are as
// they should be.
func (s Share) unfenced(o Options) Caught {
	o.Unfenced = true
	play := func(t *tb.T, seed uint64) *Run { return Play(t, world.Settings[0], seed, o) }
	return s.catch("fencing off", play, Updates, Register)
}

func (s Share) broken(scene Scene, o Options) Caught {
	dir, err := os.MkdirTemp("", "faults-")
	if err == nil {
		defer os.RemoveAll(dir)
		o.Program, err = mutate.Build(context.Background(), scene.Breaks, dir)
	}
	if err != nil {
		s.Say("%v", err)
		return Caught{Variant: scene.Breaks}
	}
	return s.catch(scene.Breaks, func(t *tb.T, seed uint64) *Run { return scene.Play(t, seed, o) }, scene.Shows)
}

// catch plays one seed after another until a run violates one of the properties.
func (s Share) catch(variant string, play func(t *tb.T, seed uint64) *Run, shows ...Property) Caught {
	c := Caught{Variant: variant}
	for c.Seeds < s.Control && c.How == "" {
		c.Seeds++
		err := tb.Run(variant, func(t *tb.T) {
			r := play(t, s.Seed+uint64(c.Seeds))
			for _, p := range shows {
				for _, what := range r.Wrong[p] {
					c.How = fmt.Sprintf("%s: %s", p, what)
				}
			}
		})
		if err != nil {
			s.Say("%s: %v", variant, err)
		}
	}
	s.Say("control group, %s: %s", variant, c.How)
	return c
}

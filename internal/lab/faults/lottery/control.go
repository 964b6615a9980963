package lottery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/holdfast-go/holdfast/internal/lab/mutate"
)

const twoHolders = "two hold a name"

// control is a fault that is put into the library, and what the judge has to find then.
type control struct {
	mutant  string
	finding string
	on      []Ground
}

var controls = []control{
	{"late-grant-forgotten", orphaned, []Ground{Memory, Redis}},
	{"version-unchecked", twoHolders, []Ground{MySQL, MariaDB, Kubernetes, ZooKeeper}},
}

// Control plays the share with libraries that have a known fault. It returns an error unless the judge finds
// that fault on each ground. PostgreSQL and etcd have no control.
func (s Share) Control() error {
	var errs []error
	for _, c := range controls {
		part := s
		part.Plays = maps.Clone(s.Plays)
		maps.DeleteFunc(part.Plays, func(on Ground, n int) bool { return n == 0 || !slices.Contains(c.on, on) })
		if len(part.Plays) > 0 {
			errs = append(errs, c.play(part))
		}
	}
	if len(errs) == 0 {
		return errors.New("the control needs plays on another store than PostgreSQL and etcd")
	}
	return errors.Join(errs...)
}

func (c control) play(s Share) error {
	dir, err := os.MkdirTemp("", "faults-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if s.program, err = mutate.Build(context.Background(), c.mutant, dir); err != nil {
		return err
	}
	totals, err := s.Do()
	for _, t := range totals {
		for _, kind := range slices.Sorted(maps.Keys(t.found)) {
			s.Say("control in %s: %s: seeds %v", t.On, kind, slices.Sorted(maps.Keys(t.found[kind])))
		}
		if len(t.found[c.finding]) == 0 {
			err = errors.Join(err, fmt.Errorf("%d plays in %s with the mutant %s did not find %q", t.Plays, t.On, c.mutant, c.finding))
		}
	}
	return err
}

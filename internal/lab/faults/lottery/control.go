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

// Control plays the share of MySQL, MariaDB, Kubernetes and ZooKeeper with stores that write without
// checking the version. It returns an error unless the judge finds two holders on each of them.
func (s Share) Control() error {
	s.Plays = maps.Clone(s.Plays)
	maps.DeleteFunc(s.Plays, func(on Ground, n int) bool { return n == 0 || !on.swaps() })
	if len(s.Plays) == 0 {
		return errors.New("the control needs plays on MySQL, MariaDB, Kubernetes or ZooKeeper")
	}
	dir, err := os.MkdirTemp("", "faults-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if s.program, err = mutate.Build(context.Background(), "version-unchecked", dir); err != nil {
		return err
	}
	totals, err := s.Do()
	for _, t := range totals {
		for _, kind := range slices.Sorted(maps.Keys(t.found)) {
			s.Say("control in %s: %s: seeds %v", t.On, kind, slices.Sorted(maps.Keys(t.found[kind])))
		}
		if len(t.found[twoHolders]) == 0 {
			err = errors.Join(err, fmt.Errorf("%d plays in %s found no second holder, though writes ignored the version", t.Plays, t.On))
		}
	}
	return err
}

package job

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// List returns the [Status] of every job in the store, ordered by name. It leaves out the values of
// [guard.OncePer] and [guard.Save].
//
// If the store's outermost [guard.Saver] is a [guard.JobLister], as those of this project's servers
// are, the server picks out the job records. That still takes longer the more values it has.
// Otherwise List reads all saved values. Either way it proceeds in small steps.
func List(ctx context.Context, store guard.Store) ([]Info, error) {
	saver, ok := guard.As[guard.Saver](store)
	if !ok {
		return nil, fmt.Errorf("%w: jobs need a store that is a guard.Saver", guard.ErrUnsupported)
	}
	list := saver.ListSaved
	if lister, ok := saver.(guard.JobLister); ok { // guard.As would bypass a layer that renames or encrypts.
		list = lister.ListJobs
	}
	found := map[string]guard.Saved{}
	err := list(ctx, func(name string, saved guard.Saved) bool {
		if stored, _ := runs.Parse(saved.Value); stored.Job != nil {
			found[name] = saved
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	jobs := make([]Info, 0, len(found))
	for _, name := range slices.Sorted(maps.Keys(found)) {
		src := source{name: name}
		src.load = func() (guard.Saved, error) {
			return saver.Load(ctx, guard.Lease{Name: name})
		}
		src.held = func() (bool, error) {
			inspector, ok := guard.As[guard.Inspector](store)
			if !ok {
				return false, guard.ErrUnsupported
			}
			holders, _, err := inspector.Inspect(ctx, name)
			return len(holders) > 0, err
		}
		info, err := src.info(found[name])
		if err != nil {
			return nil, err
		}
		if info.State != "" {
			jobs = append(jobs, info)
		}
	}
	return jobs, nil
}

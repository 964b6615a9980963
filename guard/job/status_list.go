package job

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// List returns the [Status] of every job in the store, ordered by name. It leaves out the values of
// [guard.OncePer] and [guard.Save].
//
// If the store's outermost [guard.Saver] is a [guard.JobLister], as those of this project's servers
// are, the server picks out the job records. That still takes longer the more values it has.
// Otherwise List reads all saved values. Either way it proceeds in small steps. It then inspects
// the lock of each job that is running, up to 32 at a time.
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
	names := slices.Sorted(maps.Keys(found))
	jobs := make([]Info, len(names))
	err = concurrently(len(names), func(i int) (err error) {
		name := names[i]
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
		jobs[i], err = src.info(found[name])
		return err
	})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(jobs, func(info Info) bool { return info.State == "" }), nil
}

// jobsAtOnce is low enough for a store whose requests queue for a few connections, and have a time limit meanwhile.
const jobsAtOnce = 32

// concurrently calls f for each number below n, up to [jobsAtOnce] at a time, until a call fails. It returns the error
// of the lowest number, and passes a panic on to its caller.
func concurrently(n int, f func(i int) error) error {
	var (
		workers  sync.WaitGroup
		begun    atomic.Int64
		failed   atomic.Bool
		panicked = make(chan any, jobsAtOnce)
		errs     = make([]error, n)
	)
	for range min(n, jobsAtOnce) {
		workers.Go(func() {
			defer func() {
				if p := recover(); p != nil {
					failed.Store(true)
					panicked <- p
				}
			}()
			for !failed.Load() {
				i := int(begun.Add(1)) - 1
				if i >= n {
					return
				}
				errs[i] = f(i)
				if errs[i] != nil {
					failed.Store(true)
				}
			}
		})
	}
	workers.Wait()
	if len(panicked) > 0 {
		panic(<-panicked)
	}
	return cmp.Or(errs...)
}

package job_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/listtest"
)

// laxLister is a JobLister that leaves nothing out. Its ListSaved fails.
type laxLister struct{ *memstore.Store }

func (l laxLister) ListJobs(ctx context.Context, each func(string, guard.Saved) bool) error {
	return l.Store.ListSaved(ctx, each)
}

func (laxLister) ListSaved(context.Context, func(string, guard.Saved) bool) error {
	return errors.New("all values were asked for")
}

// tenantLayer shows only the values whose names begin with "a/", without that prefix.
type tenantLayer struct {
	guard.Store
	guard.Saver
}

func (l tenantLayer) ListSaved(ctx context.Context, each func(string, guard.Saved) bool) error {
	return l.Saver.ListSaved(ctx, func(name string, v guard.Saved) bool {
		name, ours := strings.CutPrefix(name, "a/")
		return !ours || each(name, v)
	})
}

func TestListAsksOnlyTheOutermostSaverForJobs(t *testing.T) {
	base := memstore.New()
	ofJob, ofOncePer := listtest.Records(t)
	for name, value := range map[string]string{"a/report": ofJob, "b/report": ofJob, "a/once": ofOncePer, "a/value": "1"} {
		listtest.Save(t, base, name, value)
	}
	for name, tc := range map[string]struct {
		layer guard.Layer
		want  []string
	}{
		"no layer":                 {want: []string{"a/report", "b/report"}},
		"a layer that is no Saver": {func(next guard.Store) guard.Store { return struct{ guard.Store }{next} }, []string{"a/report", "b/report"}},
		"a layer that renames":     {func(next guard.Store) guard.Store { return tenantLayer{next, base} }, []string{"report"}},
	} {
		t.Run(name, func(t *testing.T) {
			jobs, err := job.List(t.Context(), guard.Stack(laxLister{base}, tc.layer))
			require.NoError(t, err)
			var got []string
			for _, info := range jobs {
				got = append(got, info.Name)
			}
			assert.Equal(t, tc.want, got)
		})
	}
}

// distantInspector takes a second for each Inspect, and then fails as its field says.
type distantInspector struct {
	*memstore.Store

	fail     func(name string) error
	requests atomic.Int32
}

func (d *distantInspector) Inspect(ctx context.Context, name string) (holders, queue []guard.State, err error) {
	d.requests.Add(1)
	time.Sleep(time.Second)
	if err := d.fail(name); err != nil {
		return nil, nil, err
	}
	return d.Store.Inspect(ctx, name)
}

// withRunningJobs runs test while the jobs job000 to job319 are running.
func withRunningJobs(t *testing.T, fail func(name string) error, test func(*testing.T, *distantInspector)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		locks, err := guard.New(store)
		require.NoError(t, err)
		var runners sync.WaitGroup
		defer runners.Wait()
		for i := range 320 {
			runners.Go(func() {
				_, err := job.RunDue(t.Context(), locks.Name(fmt.Sprintf("job%03d", i)), job.Every(time.Hour), takes(10*time.Minute))
				assert.NoError(t, err)
			})
		}
		synctest.Wait()
		test(t, &distantInspector{Store: store, fail: fail})
	})
}

func TestListInspectsThirtyTwoRunningJobsAtATime(t *testing.T) {
	withRunningJobs(t, func(string) error { return nil }, func(t *testing.T, store *distantInspector) {
		began := time.Now()
		jobs, err := job.List(t.Context(), store)
		require.NoError(t, err)
		assert.Equal(t, 10*time.Second, time.Since(began))
		require.Len(t, jobs, 320)
		for i, info := range jobs {
			assert.Equal(t, fmt.Sprintf("job%03d", i), info.Name)
			assert.Equal(t, job.Running, info.State)
		}
	})
}

func TestListStopsAtTheFirstJobThatItCannotInspect(t *testing.T) {
	fromTheFortieth := func(name string) error {
		if name < "job040" {
			return nil
		}
		return errors.New(name)
	}
	withRunningJobs(t, fromTheFortieth, func(t *testing.T, store *distantInspector) {
		jobs, err := job.List(t.Context(), store)
		require.EqualError(t, err, "job040")
		assert.Nil(t, jobs)
		assert.LessOrEqual(t, store.requests.Load(), int32(40+32))
	})
}

// The lock page and net/http recover such a panic, which on another goroutine would end the process.
func TestListPassesAPanicOfTheStoreToItsCaller(t *testing.T) {
	withRunningJobs(t, func(string) error { panic("in the store") }, func(t *testing.T, store *distantInspector) {
		assert.PanicsWithValue(t, "in the store", func() { _, _ = job.List(t.Context(), store) })
	})
}

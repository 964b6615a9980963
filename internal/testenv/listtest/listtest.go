// Package listtest checks and measures what job.List transfers from a store that holds many other values.
package listtest

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/runs"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
)

// Jobs is the number of job records among [Values].
const Jobs = 20

// Keep returns for how long a program would save a value.
func Keep(value string) time.Duration {
	if runs.IsJob(value) {
		return 10 * 365 * 24 * time.Hour
	}
	return 366 * 24 * time.Hour
}

// Records returns what package job has saved after 20 runs, and OncePer after one.
func Records(t testing.TB) (ofJob, ofOncePer string) {
	t.Helper()
	store := memstore.New()
	locks, err := guard.New(store)
	require.NoError(t, err)
	for range 20 {
		require.NoError(t, job.RunNow(t.Context(), locks.Name("job"), func(context.Context, time.Time) error { return nil }))
	}
	_, err = guard.OncePer(t.Context(), locks.Name("once"), time.Hour, func(context.Context) error { return nil })
	require.NoError(t, err)
	require.NoError(t, locks.Close(t.Context()))
	saved := map[string]string{}
	require.NoError(t, store.ListSaved(t.Context(), func(name string, v guard.Saved) bool { saved[name] = v.Value; return true }))
	return saved["job"], saved["once"]
}

// Values yields the names and values of responses of 900 bytes, of records of OncePer, and of
// [Jobs] job records, whose names are spread evenly among those of the responses.
func Values(t testing.TB, responses, oncePer int) iter.Seq2[string, string] {
	t.Helper()
	ofJob, ofOncePer := Records(t)
	response := `{"job":{},"body":"` + strings.Repeat("x", 880) + `"}` // One marker is not enough.
	return func(yield func(name, value string) bool) {
		for i := range responses {
			if !yield(fmt.Sprintf("payment:%032d", i), response) {
				return
			}
		}
		for i := range oncePer {
			if !yield(fmt.Sprintf("once:%d", i), ofOncePer) {
				return
			}
		}
		for i := range Jobs {
			if !yield(fmt.Sprintf("payment:%032d:job", i*responses/Jobs), ofJob) {
				return
			}
		}
	}
}

// Save saves a value as the holder of its name.
func Save(t testing.TB, store guard.Store, name, value string) {
	t.Helper()
	saver, _ := guard.As[guard.Saver](store)
	l, err := store.Acquire(t.Context(), guard.Request{Name: name, Owner: fmt.Sprintf("%022d", owners.Add(1)), TTL: time.Minute})
	require.NoError(t, err)
	_, err = saver.Save(t.Context(), l, guard.Saved{Value: value, Version: guard.Version{Token: l.Token, Count: 1}, Keep: Keep(value)})
	require.NoError(t, err)
	require.NoError(t, store.Release(t.Context(), l))
}

var owners atomic.Int64

// Meter counts the bytes between clients and servers, in both directions. Only one goroutine may use it.
type Meter struct{ links []*link.Link }

// Proxy returns a host:port that leads through the meter to target, which is host:port or unix://path.
func (m *Meter) Proxy(t testing.TB, target string) string {
	t.Helper()
	l := link.Start(t, target)
	m.links = append(m.links, l)
	return l.Addr()
}

func (m *Meter) bytes() (total int64) {
	for _, l := range m.links {
		_, sent, received := l.Counts()
		total += sent + received
	}
	return total
}

// list returns the cost of one job.List of [Values].
func (m *Meter) list(t testing.TB, store guard.Store) (bytes int64, took time.Duration) {
	t.Helper()
	before, began := m.bytes(), time.Now()
	jobs, err := job.List(t.Context(), store)
	require.NoError(t, err)
	require.Len(t, jobs, Jobs)
	return m.bytes() - before, time.Since(began)
}

// Check fails unless a store with [Values] lists their jobs, and nothing else, in less than limit bytes.
func (m *Meter) Check(t *testing.T, store guard.Store, limit int64) {
	t.Helper()
	lister, ok := guard.As[guard.JobLister](store)
	require.True(t, ok, "the store is a JobLister")
	require.NoError(t, lister.ListJobs(t.Context(), func(name string, _ guard.Saved) bool {
		return assert.True(t, strings.HasSuffix(name, ":job"), "%s is listed as a job", name)
	}))
	bytes, _ := m.list(t, store)
	t.Logf("job.List transferred %d bytes", bytes)
	assert.Positive(t, bytes)
	assert.Less(t, bytes, limit, "bytes that job.List transferred")
}

// unfiltered hides the method ListJobs.
type unfiltered struct {
	guard.Store
	guard.Saver
}

// Benchmark reports the cost of job.List with and without the server's filter, on a store that open
// has filled with Values(b, responses, 0). It fails above 1 MB for each 100,000 responses.
func Benchmark(b *testing.B, open func(b *testing.B, m *Meter, responses int) guard.Store) {
	b.Helper()
	for _, responses := range []int{100_000, 1_000_000} {
		b.Run(fmt.Sprint("responses=", responses), func(b *testing.B) {
			var m Meter
			store := open(b, &m, responses)
			saver, _ := guard.As[guard.Saver](store)
			all, took := m.list(b, unfiltered{store, saver})
			var bytes int64
			for b.Loop() {
				bytes, _ = m.list(b, store)
			}
			b.ReportMetric(float64(bytes), "bytes/op")
			b.ReportMetric(float64(all), "unfiltered-bytes/op")
			b.ReportMetric(float64(took), "unfiltered-ns/op")
			assert.Less(b, bytes, int64(10*responses), "bytes that job.List transferred")
		})
	}
}

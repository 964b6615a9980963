package lockpage_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

// runHourly makes the run that is due. It takes 10 s, and context.Canceled interrupts it.
func runHourly(t *testing.T, store guard.Store, name string, result error) {
	t.Helper()
	locks, err := guard.New(store, guard.Label("pod-1"))
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ran, err := job.RunDue(ctx, locks.Name(name), job.Every(time.Hour), func(context.Context, time.Time) error {
		if time.Sleep(10 * time.Second); errors.Is(result, context.Canceled) {
			cancel()
		}
		return result
	})
	require.ErrorIs(t, err, result)
	require.True(t, ran)
}

func TestAnUnhealthyJobMakesTheHeadline(t *testing.T) {
	for _, tc := range []struct {
		result        error
		later         time.Duration
		headline, row string
	}{
		{nil, 0, "Nobody waits", "succeeded | 10 s ago on pod-1, took 10 s | due in 59 min | "},
		{errors.New("<b>*\u202e"), 0, "report has failed", `failed | 10 s ago on pod-1, took 10 s&lt;b&gt;*\u202e | `},
		{context.Canceled, 0, "report died in mid-run", "dead | 10 s ago on pod-1context canceled | "},
		{nil, 2 * time.Hour, "report is overdue", "overdue | 2 h ago on pod-1, took 10 s | due 1 h ago | "},
	} {
		synctest.Test(t, func(t *testing.T) {
			store := memstore.New()
			runHourly(t, store, "report", tc.result)
			time.Sleep(tc.later)
			got := read(t, lockpage.New(lockpage.Store(wrapper{store})), "")
			assert.Contains(t, got, tc.headline+"\n")
			assert.Contains(t, got, tc.row)
		})
	}
}

func TestOnlyTheLineBreaksOfAnErrorAreNotWrittenOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		runHourly(t, store, "report", errors.Join(errors.New("a\r\n<b>\rc"), errors.New("d")))
		for _, query := range []string{"", "name=report"} {
			html := ask(lockpage.New(lockpage.Store(store)), query).Body.String()
			assert.Contains(t, html, "a\n&lt;b&gt;\\u000dc\nd")
			assert.NotContains(t, html, `\u000a`)
		}
	})
}

func TestStripAndHistoryHaveTheLast20Runs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		for range 21 {
			runHourly(t, store, "report", nil)
			time.Sleep(time.Hour - 10*time.Second)
		}
		time.Sleep(2 * time.Hour)
		runHourly(t, store, "report", errors.New("disk full"))
		page := lockpage.New(lockpage.Store(store))
		html := ask(page, "").Body.String()
		assert.Contains(t, html, `aria-label="18 succeeded, 1 failed, 1 missed"`)
		assert.Contains(t, html, `class="run-failed" d="M190 `, "the newest is on the right")
		got := read(t, page, "name=report")
		assert.Contains(t, got, "23:00:00 | failed | 23:00:00 on pod-1 | 10 s | disk full | \n22:00:00 | missed 2 due times | ")
		assert.Equal(t, 18, strings.Count(got, "| succeeded |"))
	})
}

func TestHiddenJobsRevealNoNameOrError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		runHourly(t, store, "smith", errors.New("no mail for smith"))
		page := lockpage.New(lockpage.Store(store), lockpage.HideNames())
		alias := regexp.MustCompile(`job/\w{8}`).FindString(read(t, page, ""))
		require.NotEmpty(t, alias)
		for _, query := range []string{"", "name=" + alias} {
			assert.Contains(t, read(t, page, query), alias+" has failed")
			assert.NotContains(t, ask(page, query).Body.String(), "smith")
		}
		assert.NotContains(t, read(t, page, "name=smith"), "failed")
		assert.Equal(t, read(t, page, "q=jones"), strings.ReplaceAll(read(t, page, "q=smith"), "“smith”", "“jones”"), "a guess shows nothing")
	})
}

// listing is a store whose ListSaved the test supplies.
type listing struct {
	*memstore.Store

	list func(each func(string, guard.Saved) bool) error
}

func (l listing) ListSaved(_ context.Context, each func(string, guard.Saved) bool) error {
	return l.list(each)
}

func TestTenThousandJobsAreReadRarelyAndInTheBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		runHourly(t, store, "good", nil)
		runHourly(t, store, "yearly", errors.New("disk full"))
		runHourly(t, store, "zones", errors.New("disk full"))
		good, err := store.Load(t.Context(), guard.Lease{Name: "good"})
		require.NoError(t, err)
		var scans atomic.Int32
		page := lockpage.New(lockpage.Store(listing{store, func(each func(string, guard.Saved) bool) error {
			scans.Add(1)
			time.Sleep(1500 * time.Millisecond)
			for i := range 9997 {
				each(fmt.Sprint("tenant-", i), good)
			}
			return store.ListSaved(t.Context(), each)
		}}))
		for range 2 {
			assert.Contains(t, read(t, page, ""), "still being searched")
		}
		time.Sleep(time.Minute)
		got := read(t, page, "")
		assert.Contains(t, got, "yearly has failed Also: zones has failed\n")
		assert.Contains(t, got, "9,950 more not shown")
		assert.Less(t, ask(page, "").Body.Len(), 50_000)
		assert.Contains(t, read(t, page, "q=TENANT-9996"), "tenant-9996@every")
		assert.EqualValues(t, 1, scans.Load())
	})
}

func TestAFailedScanKeepsTheJobsAndSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &listing{Store: memstore.New()}
		store.list = func(each func(string, guard.Saved) bool) error { return store.Store.ListSaved(t.Context(), each) }
		runHourly(t, store, "report", nil)
		page := lockpage.New(lockpage.Store(store))
		assert.NotContains(t, read(t, page, ""), "could not be read")
		store.list = func(func(string, guard.Saved) bool) error { panic("broken") }
		time.Sleep(5 * time.Second)
		assert.Regexp(t, `(?s)1 as of 00:00:10.*report.*could not be read: panic: broken`, read(t, page, ""))
	})
}

func TestAStoreWithoutJobsHasNoTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refusing := listing{memstore.New(), func(func(string, guard.Saved) bool) error { return guard.ErrUnsupported }}
		for _, store := range []guard.Store{memstore.New(), &known{}, refusing} {
			assert.NotContains(t, read(t, lockpage.New(lockpage.Store(store)), ""), "Jobs")
		}
	})
}

// jobLister lists its jobs, although the ListSaved of the test fails.
type jobLister struct{ listing }

func (l jobLister) ListJobs(ctx context.Context, each func(string, guard.Saved) bool) error {
	return l.Store.ListSaved(ctx, each)
}

func TestAJobListerFillsTheTableButNotTheHistoryOfOneJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		runHourly(t, store, "backup", nil)
		runHourly(t, store, "report", errors.New("disk full"))
		page := lockpage.New(lockpage.Store(jobLister{listing{store, func(func(string, guard.Saved) bool) error { return guard.ErrUnavailable }}}))
		assert.Contains(t, read(t, page, ""), "backup")
		assert.Contains(t, read(t, page, "name=report"), "| 10 s | disk full |")
	})
}

func TestAPausedJobShowsWhoPausedItAndRaisesNoAlert(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		runHourly(t, store, "report", nil)
		locks, err := guard.New(store, guard.Label("<ann>"))
		require.NoError(t, err)
		require.NoError(t, job.Pause(t.Context(), locks.Name("report")))
		time.Sleep(2 * time.Hour)
		_, err = job.RunDue(t.Context(), locks.Name("report"), job.Every(time.Hour), func(context.Context, time.Time) error { return assert.AnError })
		require.NoError(t, err)

		page := lockpage.New(lockpage.Store(store))
		assert.Contains(t, read(t, page, ""), "Nobody waits\n")
		assert.Contains(t, read(t, page, ""), "paused | 2 h ago on pod-1, took 10 s | paused 2 h ago by &lt;ann&gt; | ")
		assert.Contains(t, ask(page, "").Body.String(), `aria-label="1 succeeded, 1 paused"`)
		assert.Contains(t, read(t, page, "name=report"), "report is paused")
		assert.NotContains(t, read(t, lockpage.New(lockpage.Store(store), lockpage.HideNames()), ""), "&lt;ann")
	})
}

package browser_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

var errExport = errors.New("<img src=x onerror=alert(1)> write /" + strings.Repeat("x", 90) + ": no space left on device\n<br>cleanup failed")

// scheduled is a day of jobs with every outcome. The worker was down for some hours.
func scheduled(t *testing.T, query string) string {
	t.Helper()
	const day = 24 * time.Hour
	return play(t, day, query, func(w *world) {
		store := memstore.New()
		w.page = lockpage.New(lockpage.Store(store))
		worker, err := guard.New(store, guard.Label("worker-5d9f:1"), guard.Observe(w.page))
		require.NoError(t, err)
		run := func(name, expr string, before, uptime, length time.Duration) {
			schedule, err := job.Cron(expr, time.UTC)
			require.NoError(t, err)
			w.at(before, func(ctx context.Context) {
				ctx, cancel := context.WithTimeout(ctx, uptime)
				defer cancel()
				err := job.Run(ctx, named(worker, name), schedule, func(ctx context.Context, due time.Time) error {
					if name == "billing/export" && due.Hour()%10 == 3 {
						return errors.Join(sleep(length/4)(ctx), errExport)
					}
					return errors.Join(sleep(length)(ctx), ctx.Err())
				})
				assert.ErrorIs(t, err, ctx.Err())
			})
		}
		run("billing/export", "0 * * * *", day, 14*time.Hour+48*time.Minute, time.Minute)
		run("billing/export", "0 * * * *", 6*time.Hour, day, time.Minute)
		run("nightly-report", "30 2 * * *", day, 2*day, time.Hour)
		run("purge-sessions", "*/15 * * * *", day, 2*day, 3*time.Second)
		run("send-invoices", "0 6 1 * *", day, 2*day, time.Minute)
		run("reindex", "0 3 * * *", time.Hour, 50*time.Minute, time.Hour)
		run("tenant/"+strings.Repeat("0123456789", 8), "0 * * * *", day, 8*time.Hour, time.Second)
	})
}

func TestJobsShowTheirStripsAndErrorsAtBothWidths(t *testing.T) {
	url := serve(t, scheduled(t, ""))
	for _, width := range []int64{1280, 390} {
		b := open(t, look{width: width, height: 1400}, url)
		assert.Equal(t, "billing/export has failed, and 2 more · holdfast", eval[string](b, `document.title`))
		assert.Contains(t, eval[string](b, `document.querySelector('.lead').innerText`), errExport.Error())
		assert.Equal(t, []string{"failed", "dead", "overdue", "running", "succeeded", "scheduled"},
			eval[[]string](b, `[...document.querySelectorAll('.jobs td:nth-child(2)')].map(e => e.innerText)`))
		assert.Equal(t, 6, eval[int](b, `[...document.querySelectorAll('.strip svg')].filter(e => e.clientWidth >= 160).length`))
	}
}

// innerText has a line break only where the page shows one.
func TestErrorsKeepTheirLineBreaksAndStayText(t *testing.T) {
	for query, places := range map[string][]string{"": {".lead", ".jobs .wide .cut"}, "name=billing/export": {".lead", ".runs .wide"}} {
		b := open(t, look{width: 1280, height: 1400}, serve(t, scheduled(t, query)))
		for _, place := range places {
			assert.Contains(t, eval[string](b, `document.querySelector('`+place+`').innerText`), "device\n<br>cleanup failed", place)
		}
	}
}

func TestALongNameInTheHeadlineFitsAPhone(t *testing.T) {
	b := open(t, look{width: 390, height: 860}, serve(t, scheduled(t, "name=tenant/"+strings.Repeat("0123456789", 8))))
	assert.Contains(t, eval[string](b, `document.querySelector('h1').innerText`), "789 is overdue")
	assert.Empty(t, eval[[]string](b, cutOff))
}

func TestSearchingFromAHistoryLeavesNoRunAmongTheJobs(t *testing.T) {
	b := open(t, look{width: 1280, height: 900}, serve(t, scheduled(t, "name=billing/export")))
	b.show(scheduled(t, ""))
	assert.Len(t, b.texts(".jobs tbody tr"), 6)
}

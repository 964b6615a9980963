package browser_test

import (
	"context"
	"errors"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

var jobErrors = map[string]string{
	"archive":   "disk full",
	"billing":   "one\ntwo\nthree\nfour",
	"c&a #1":    strings.Repeat("wide ", 45) + "end",
	"dump":      strings.Repeat("long ", 200),
	"export-eu": "disk full",
	"export-us": "disk full",
}

// failJobs lets each job of jobErrors fail once.
func failJobs(ctx context.Context, t *testing.T, store guard.Store) {
	t.Helper()
	worker, err := guard.New(store, guard.Label("worker-5d9f:1"))
	require.NoError(t, err)
	for name, text := range jobErrors {
		err := job.RunNow(ctx, worker.Name(name), func(context.Context, time.Time) error { return errors.New(text) })
		require.ErrorContains(t, err, text)
	}
}

// failures: more jobs have failed than the headline names, some with long errors.
func failures(t *testing.T, query string) string {
	t.Helper()
	return play(t, time.Minute, query, func(w *world) {
		store := memstore.New()
		w.page = lockpage.New(lockpage.Store(store))
		failJobs(w.ctx, w.t, store)
	})
}

// serveFailures is the state of failures on a live page, whose links work.
func serveFailures(t *testing.T) (url string) {
	t.Helper()
	store := memstore.New()
	failJobs(t.Context(), t, store)
	server := httptest.NewServer(lockpage.New(lockpage.Store(store)))
	t.Cleanup(server.Close)
	return server.URL
}

func TestTheHeadlineNamesAndLinksTheOtherProblems(t *testing.T) {
	url := serveFailures(t)
	b := open(t, look{width: 1280, height: 600}, url+"?q=nothing")
	assert.Equal(t, "archive has failed\nAlso: billing has failed; c&a #1 has failed; dump has failed; 2 more jobs need attention", b.text("h1"))
	b.do(chromedp.Click(chromedp.CSS("h1 a:nth-of-type(2)")))
	b.sees(`document.querySelector('h1').innerText === 'c&a #1 has failed'`)

	b.do(chromedp.Navigate(url+"?q=nothing"), chromedp.Click(chromedp.CSS("h1 a:last-of-type")))
	b.sees(`!!document.querySelector('#jobs:target') && !!document.querySelector('[title=export-us]')`)
}

func TestALongErrorHasAnEllipsisAndLeadsToTheWholeText(t *testing.T) {
	url := serveFailures(t)
	b := open(t, look{width: 390, height: 860}, url)
	shown := b.texts(".jobs .wide .cut")
	assert.Equal(t, []string{"disk full", "one\ntwo\nthree… Show more", strings.Repeat("wide ", 36) + "… Show more"}, shown[:3])
	assert.Zero(t, eval[int](b, `[...document.querySelectorAll('.jobs .wide .cut')]
		.filter(e => e.scrollHeight > e.clientHeight || e.scrollWidth > e.clientWidth).length`), "errors that the style sheet cuts")

	for row, want := range map[string]string{
		"2": jobErrors["billing"],
		"3": jobErrors["c&a #1"],
		"4": jobErrors["dump"][:253] + "…\nThe record keeps only this much. Look for the whole error in the log of worker-5d9f:1.",
	} {
		b.do(chromedp.Navigate(url), chromedp.Click(chromedp.CSS(".jobs tr:nth-child("+row+") .wide a")))
		b.sees(`!!document.querySelector('.runs .wide')`)
		assert.Equal(t, want, b.text(".runs .wide"))
		assert.Contains(t, b.text(".lead"), want)
	}
}

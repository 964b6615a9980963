package browser_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

// site is a page that lives, over a Guard to use.
type site struct {
	*httptest.Server
	page      *lockpage.Page
	locks     *guard.Guard
	streams   atomic.Int32                     // that are open
	intercept atomic.Pointer[http.HandlerFunc] // If it is set, it answers the requests for a stream.
}

func live(t *testing.T) *site {
	page := lockpage.New()
	locks, err := guard.New(memstore.New(), guard.Observe(page))
	require.NoError(t, err)
	s := &site{page: page, locks: locks}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("live") {
			s.streams.Add(1)
			defer s.streams.Add(-1)
			if intercept := s.intercept.Load(); intercept != nil {
				(*intercept)(w, r)
				return
			}
		}
		page.ServeHTTP(w, r)
	}))
	t.Cleanup(s.Close)
	t.Cleanup(func() { s.Config.Shutdown(context.Background()) }) // ends the streams
	return s
}

func (s *site) use(t *testing.T, name string) {
	require.NoError(t, guard.Do(t.Context(), s.locks.Name(name), func(context.Context) error { return nil }))
}

// sees waits until an expression is true, also if the tab goes on to another page.
func (b *tab) sees(expression string) {
	b.t.Helper()
	require.Eventually(b.t, func() bool {
		yes, err := chromedp.Run(b, chromedp.Evaluate[bool](expression))
		return err == nil && yes
	}, time.Minute, 20*time.Millisecond, expression)
}

// awaitUpdates waits until the page has shown n later times.
func (b *tab) awaitUpdates(n int) {
	b.t.Helper()
	const shownTime = `document.querySelector('main').dataset.time`
	for range n {
		b.sees(shownTime + ` > '` + eval[string](b, shownTime) + `'`)
	}
}

func (b *tab) press(keys string) {
	b.t.Helper()
	b.do(chromedp.KeyEvent(keys))
}

func TestUpdatesLeaveFocusAndSelectionAlone(t *testing.T) {
	s := live(t)
	s.use(t, "first")
	b := open(t, look{width: 1280, height: 900}, s.URL)
	b.sees(`!!document.querySelector('[title=first]')`)
	eval[bool](b, `(() => {
		document.querySelector('[title=first]').focus();
		getSelection().selectAllChildren(document.querySelector('h1'));
		return true })()`)
	s.use(t, "second")
	guard.Do(t.Context(), s.locks.With(guard.MaxHold(time.Millisecond)).Name("third"), func(ctx context.Context) error {
		<-ctx.Done()
		return nil
	})
	b.sees(`!!document.querySelector('.locks [title=second]') && !!document.querySelector('.loss [title=third]')`)
	assert.Equal(t, "first", eval[string](b, `document.activeElement.title`))
	assert.Equal(t, "Nobody waits in this process", eval[string](b, `getSelection().toString()`))
	assert.Equal(t, "first", eval[string](b, `document.querySelector('.locks tbody .name').title`), "rows stay while one has the focus")
}

func TestKeyboardAlone(t *testing.T) {
	s := live(t)
	s.use(t, "stock-1")
	s.use(t, "order-2")
	b := open(t, look{width: 1280, height: 900}, s.URL)
	b.sees(`document.querySelectorAll('.locks .name').length === 2`)
	b.press(kb.Tab) // skip link
	assert.Equal(t, "Skip to the locks", eval[string](b, `document.activeElement.textContent`))
	b.press(kb.Tab) // home
	b.press(kb.Tab)
	b.press("STOCK")
	b.sees(`document.querySelectorAll('.locks .name').length === 1`)
	assert.Equal(t, "STOCK", eval[string](b, `document.activeElement.value`))
	b.press(kb.Tab)
	assert.Equal(t, "Pause", eval[string](b, `document.activeElement.textContent`))
	b.press(kb.Tab)
	assert.Equal(t, "Found 1 lock and 0 jobs", eval[string](b, `document.activeElement.textContent`))
	b.press(kb.Tab)
	b.press(kb.Enter)
	b.sees(`document.querySelector('h1').textContent === 'stock-1'`)
	b.sees(`!!document.querySelector('.live [data-copy]')`)
	for eval[string](b, `document.activeElement.textContent`) != "Copy" {
		b.press(kb.Tab)
	}
	eval[bool](b, `(() => { document.addEventListener('copy', () => { window.copied = getSelection().toString() });
		Object.defineProperty(navigator, 'clipboard', { value: { writeText: async text => { window.copied = text } } }); return true })()`)
	b.press(kb.Enter)
	b.sees(`window.copied === 'holdfast watch stock-1'`)
}

func TestAHiddenTabHasNoStream(t *testing.T) {
	s := live(t)
	b := open(t, look{width: 1280, height: 900}, s.URL)
	hide := func(hidden string) {
		eval[bool](b, `(() => { Object.defineProperty(document, 'hidden', { value: `+hidden+`, configurable: true });
			document.dispatchEvent(new Event('visibilitychange')); return true })()`)
	}
	one := func() bool { return s.streams.Load() == 1 }
	none := func() bool { return s.streams.Load() == 0 }
	require.Eventually(t, one, time.Minute, 10*time.Millisecond)
	hide("true")
	require.Eventually(t, none, time.Minute, 10*time.Millisecond)
	hide("false")
	require.Eventually(t, one, time.Minute, 10*time.Millisecond)
	b.do(chromedp.Click(chromedp.CSS("[data-pause]")))
	require.Eventually(t, none, time.Minute, 10*time.Millisecond)
}

func TestARealLockGetsStuckAndFreeAgain(t *testing.T) {
	t.Parallel()
	s := live(t)
	for range 5 { // so that it is known how long it usually takes
		s.use(t, "stock")
	}
	free := make(chan struct{})
	go guard.Do(t.Context(), s.locks.Name("stock"), func(context.Context) error { <-free; return nil })
	b := open(t, look{width: 1280, height: 900}, s.URL)
	b.sees(`document.body.innerText.includes('this process')`)
	done := make(chan error)
	go func() {
		done <- guard.Do(t.Context(), s.locks.Name("stock"), func(context.Context) error { return nil })
	}()
	b.sees(`document.querySelector('h1').textContent === 'Nothing looks stuck in this process'`)
	b.sees(`document.querySelector('h1').textContent === 'stock looks stuck'`)
	close(free)
	require.NoError(t, <-done)
	b.sees(`document.querySelector('h1').textContent === 'Nobody waits in this process'`)
}

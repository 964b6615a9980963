package browser_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

const selectedText = `getSelection().toString()`

// hold keeps a lock until the test ends.
func (s *site) hold(t *testing.T, name string) {
	t.Helper()
	held := make(chan struct{})
	go guard.Do(t.Context(), s.locks.Name(name), func(ctx context.Context) error { close(held); <-ctx.Done(); return nil })
	<-held
}

// loseLease adds a row to the table of lost leases, which is above the list of locks.
func (s *site) loseLease(t *testing.T, name string) {
	t.Helper()
	err := guard.Do(t.Context(), s.locks.With(guard.MaxHold(time.Millisecond)).Name(name), func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	})
	require.ErrorIs(t, err, guard.ErrLost)
}

// selectText selects inside the text nodes of an element, as the mouse does.
func (b *tab) selectText(selector string) {
	b.t.Helper()
	b.run(`const texts = document.createTreeWalker(document.querySelector('` + selector + `'), NodeFilter.SHOW_TEXT);
		const first = texts.nextNode();
		while (texts.nextNode());
		getSelection().setBaseAndExtent(first, 1, texts.currentNode, texts.currentNode.length - 1)`)
}

func (b *tab) pointAt(selector string) {
	b.t.Helper()
	at := eval[[]float64](b, `(r => [r.x + r.width / 2, r.y + r.height / 2])(document.querySelector('`+selector+`').getBoundingClientRect())`)
	b.do(chromedp.MouseEvent(input.DispatchMouseEventTypeMouseMoved, at[0], at[1]))
}

// show applies a page that was made before as an update.
func (b *tab) show(html string) {
	b.t.Helper()
	_, main, _ := strings.Cut(html, "</header>")
	b.run("update(`" + main + "`)")
}

func TestSelectedTextStaysWhileItsFiguresTickAndThePageSaysSo(t *testing.T) {
	t.Parallel()
	for _, place := range []string{".lead", ".locks .by"} {
		s := live(t)
		s.hold(t, "report")
		b := open(t, look{width: 1280, height: 900}, s.URL)
		b.selectText(place)
		selected, whole := eval[string](b, selectedText), b.text(place)
		require.NotEmpty(t, selected)
		s.use(t, "later")
		b.sees(`!!document.querySelector('[title=later]')`)
		b.awaitUpdates(2)
		assert.Equal(t, selected, eval[string](b, selectedText), place)
		assert.Contains(t, b.text("#held"), "selected text is held back")

		b.run(`getSelection().removeAllRanges()`)
		b.awaitUpdates(1)
		assert.NotEqual(t, whole, b.text(place))
		assert.Empty(t, b.text("#held"))
	}
}

func TestADragSelectsEvenIfAnUpdateComesBeforeItsFirstMove(t *testing.T) {
	t.Parallel()
	s := live(t)
	s.hold(t, "report")
	b := open(t, look{width: 1280, height: 900}, s.URL)
	box := eval[struct{ Left, Right, Y float64 }](b, `(() => {
		const text = document.querySelector('.lead').firstChild, range = new Range();
		range.setStart(text, text.data.indexOf('page knows'));
		range.setEnd(text, text.data.indexOf(', 1 lock'));
		const r = range.getBoundingClientRect();
		return { Left: r.left, Right: r.right, Y: r.y + r.height / 2 } })()`)
	mouse := func(kind input.DispatchMouseEventType, x float64) {
		b.do(chromedp.MouseEvent(kind, x, box.Y, chromedp.ButtonLeft, chromedp.ClickCount(1)))
	}
	mouse(input.DispatchMouseEventTypeMousePressed, box.Left)
	b.awaitUpdates(2)
	mouse(input.DispatchMouseEventTypeMouseMoved, box.Left+20)
	mouse(input.DispatchMouseEventTypeMouseMoved, box.Right)
	mouse(input.DispatchMouseEventTypeMouseReleased, box.Right)
	assert.Equal(t, "page knows", eval[string](b, selectedText))
}

func TestAFurtherProblemReachesTheHeadlineAndLeavesASelectionAlone(t *testing.T) {
	t.Parallel()
	store := memstore.New()
	worker, err := guard.New(store)
	require.NoError(t, err)
	pageWith := func(failed string) string {
		require.Error(t, job.RunNow(t.Context(), worker.Name(failed), func(context.Context, time.Time) error { return errExport }))
		w := world{t: t, page: lockpage.New(lockpage.Store(store))}
		return w.get("")
	}
	b := open(t, look{width: 1280, height: 900}, serve(t, pageWith("archive")))
	b.selectText("#story")
	b.show(strings.Replace(pageWith("billing"), "last run failed on", "changed", 1))
	assert.Equal(t, "archive has failed\nAlso: billing has failed", b.text("h1"))
	assert.Contains(t, eval[string](b, selectedText), "last run failed on")
}

func TestASelectionDoesNotHoldBackTheEndOfAnAlarm(t *testing.T) {
	b := open(t, look{width: 1280, height: 900}, serve(t, stuck(t, "")))
	b.selectText("#story")
	b.show(quiet(t, ""))
	assert.Equal(t, "Nobody waits", b.text("h1"))
	assert.NotContains(t, b.text("#story"), "inventory-sync")
}

func TestANoteKeepsItsSelectionAndAButtonItsFocusWhenTheStoryGrows(t *testing.T) {
	whole := stuck(t, "")
	before, rest, _ := strings.Cut(whole, `<dl id="facts"`)
	_, after, _ := strings.Cut(rest, "</dl>")
	b := open(t, look{width: 1280, height: 900}, serve(t, before+after))
	b.run(`delete Element.prototype.moveBefore; document.querySelector('[data-copy]').focus()`) // Not every browser has that method.
	b.selectText("#note")
	b.show(whole)
	require.Contains(t, b.text("#story"), "Held since")
	assert.Equal(t, "nd 31 more calls of this process, then checkout-b21a:1 and checkout-c9d0:1", eval[string](b, selectedText))
	assert.Equal(t, "Copy", eval[string](b, `document.activeElement.textContent`))
}

func TestALinkKeepsTheFocusWhenRowsAppearAboveIt(t *testing.T) {
	t.Parallel()
	for _, table := range []string{".locks", ".loss"} {
		s := live(t)
		s.loseLease(t, "first")
		b := open(t, look{width: 1280, height: 900}, s.URL)
		b.run(`document.querySelector('` + table + ` .name').focus()`)
		s.loseLease(t, "second")
		b.sees(`!!document.querySelector('` + table + ` [title=second]')`)
		assert.Equal(t, "first", eval[string](b, `document.activeElement.title`), table)
	}
}

func TestThePageDoesNotScrollWhenRowsMoveOrATableAppearsAbove(t *testing.T) {
	t.Parallel()
	s := live(t)
	for i := range 100 {
		s.use(t, fmt.Sprint("lock-", i))
	}
	b := open(t, look{width: 1280, height: 600}, s.URL)
	const topOfList = `document.querySelector('.locks').getBoundingClientRect().top`
	b.run(`scrollTo(0, 1500)`)
	b.awaitUpdates(1)
	top := eval[float64](b, topOfList)

	s.use(t, "new")
	b.sees(`document.querySelector('.locks .name').title === 'new'`)
	assert.InDelta(t, 1500, eval[float64](b, `scrollY`), 1)

	for i := range 30 { // These move to the top, and push the rows in view down.
		s.use(t, fmt.Sprint("lock-", i))
	}
	b.sees(`document.querySelector('.locks .name').title === 'lock-29'`)
	assert.InDelta(t, 1500, eval[float64](b, `scrollY`), 1)

	s.loseLease(t, "lost")
	b.sees(`!!document.querySelector('.loss')`)
	assert.InDelta(t, top, eval[float64](b, topOfList), 1)
}

func TestAListUnderThePointerKeepsItsOrderAndSaysSo(t *testing.T) {
	t.Parallel()
	s := live(t)
	s.use(t, "first")
	b := open(t, look{width: 1280, height: 900}, s.URL)
	b.pointAt(".locks .name")
	b.awaitUpdates(1)
	assert.Empty(t, b.text("#held"), "nothing is held back yet")

	s.use(t, "second")
	b.sees(`!!document.querySelector('[title=second]')`)
	assert.Equal(t, []string{"first", "second"}, b.texts(".locks .name"))
	assert.Contains(t, b.text("#held"), "list is held back")
	assert.True(t, b.isInView("#held"))
	keep(t, "held.png", b)

	b.pointAt("h1")
	b.sees(`document.querySelector('.locks .name').title === 'second'`)
	assert.Empty(t, b.text("#held"))
}

func TestAFullListUnderThePointerTakesNewLocksAndDoesNotGrow(t *testing.T) {
	t.Parallel()
	s := live(t)
	use200 := func(class string) {
		for i := range 200 {
			s.use(t, fmt.Sprint(class, i))
		}
	}
	use200("a")
	b := open(t, look{width: 1280, height: 900}, s.URL)
	b.pointAt("[title=a197]")
	use200("b")
	b.awaitUpdates(2)
	names := b.texts(".locks .name")
	assert.Len(t, names, 201)
	assert.Subset(t, names, []string{"b0", "b199"})
	assert.Equal(t, []string{"a197"}, b.texts(".locks .old .name"), "the row under the pointer stays")
}

// A click with the middle button opens a lock in a new tab, and leaves the focus on its link.
func TestAFocusFromTheMouseDoesNotHoldAListBack(t *testing.T) {
	t.Parallel()
	s := live(t)
	s.use(t, "first")
	b := open(t, look{width: 1280, height: 900}, s.URL)
	b.run(`addEventListener('click', e => e.preventDefault())`)
	b.do(chromedp.Click(chromedp.CSS(".locks .name")))
	b.pointAt("h1")
	s.use(t, "second")
	b.sees(`!!document.querySelector('[title=second]')`)
	assert.Equal(t, []string{"second", "first"}, b.texts(".locks .name"))
	assert.Equal(t, "first", eval[string](b, `document.activeElement.title`))
}

func TestTheNoticeNeverCoversTheFocusedLink(t *testing.T) {
	t.Parallel()
	s := live(t)
	for i := range 40 {
		s.use(t, fmt.Sprint("lock-", i))
	}
	b := open(t, look{width: 390, height: 800}, s.URL)
	b.run(`document.querySelector('.locks .name').focus()`)
	s.use(t, "later")
	b.sees(`document.querySelector('#held').innerText !== ''`)
	for range 35 {
		b.press(kb.Tab)
		require.LessOrEqual(t, eval[float64](b, `document.activeElement.getBoundingClientRect().bottom`),
			eval[float64](b, `document.querySelector('#held').getBoundingClientRect().top`))
	}
}

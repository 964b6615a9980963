package browser_test

import (
	"testing"
	"time"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// twoLocks opens a live page with the locks order-2 and stock-1.
func twoLocks(t *testing.T) (*site, *tab) {
	t.Helper()
	s := live(t)
	s.use(t, "stock-1")
	s.use(t, "order-2")
	return s, open(t, look{width: 1280, height: 900}, s.URL)
}

// search types a text, and returns the names in the first list that answers it.
func (b *tab) search(text string) []string {
	b.t.Helper()
	b.run(`document.querySelector('[name=q]').focus()`)
	b.press(text)
	b.sees(`document.querySelector('#locks').innerText.includes('“' + document.querySelector('[name=q]').value.trim() + '”')`)
	return b.texts(".locks .name")
}

func TestASearchAppliesUnderThePointer(t *testing.T) {
	_, b := twoLocks(t)
	b.pointAt(".locks .name")
	assert.Equal(t, []string{"stock-1"}, b.search("stock"))
}

func TestASearchAppliesToAPausedPageWhichStaysPaused(t *testing.T) {
	s, b := twoLocks(t)
	b.do(chromedp.Click(chromedp.CSS("[data-pause]")))
	assert.Contains(t, b.text("#held"), "Paused. The last update was at ")
	assert.Equal(t, []string{"stock-1"}, b.search("stock"+kb.Enter))
	assert.Contains(t, b.text("#held"), b.text("#clock"))
	require.Eventually(t, func() bool { return s.streams.Load() == 0 }, time.Minute, 10*time.Millisecond)

	b.do(chromedp.Click(chromedp.CSS("[data-pause]")))
	assert.Empty(t, b.text("#held"))
	b.awaitUpdates(1)
}

func TestASearchIgnoresSpaceAroundTheName(t *testing.T) {
	_, b := twoLocks(t)
	assert.Equal(t, []string{"stock-1"}, b.search(" stock-1 "))
}

func TestASearchLinksToItsResultsBelowALongStory(t *testing.T) {
	b := open(t, look{width: 390, height: 800}, serve(t, stuck(t, "q=sku-1042")))
	assert.Equal(t, "Found 1 lock and 0 jobs", b.text("#found"))
	assert.True(t, b.isInView("#found"))
	require.False(t, b.isInView(".locks .name"))
	b.do(chromedp.Click(chromedp.CSS("#found a")))
	assert.True(t, b.isInView(".locks .name"))
}

func TestCopyingACommandIsConfirmed(t *testing.T) {
	const plainHTTP = `Object.defineProperty(navigator, 'clipboard', { value: undefined })`
	for name, setup := range map[string]string{
		"with the clipboard":     ``,
		"over plain HTTP":        plainHTTP,
		"without the permission": `navigator.clipboard.writeText = () => Promise.reject(new Error('denied'))`,
	} {
		t.Run(name, func(t *testing.T) {
			s := live(t)
			s.use(t, name)
			b := open(t, look{width: 1280, height: 900}, s.URL+"?name="+name)
			call(b, emulation.SetFocusEmulationEnabled, emulation.SetFocusEmulationEnabledParams{Enabled: true})
			call(b, cdpbrowser.SetPermission, cdpbrowser.SetPermissionParams{
				Permission: &cdpbrowser.PermissionDescriptor{Name: "clipboard-read"}, Setting: cdpbrowser.PermissionSettingGranted,
			})
			b.run(`window.clipboard = navigator.clipboard; ` + setup)
			b.do(chromedp.Click(chromedp.CSS("[data-copy]")))
			b.sees(`document.querySelector('[data-copy]').innerText === 'Copied' &&
				document.querySelector('#copied[role=status]').innerText === 'The command is copied.'`)
			copied, err := chromedp.Run(b, chromedp.Evaluate[string](`clipboard.readText()`, func(p *runtime.EvaluateParams) { p.AwaitPromise = new(true) }))
			require.NoError(t, err)
			assert.Equal(t, "holdfast watch '"+name+"'", copied)
			assert.Empty(t, eval[string](b, selectedText))
			b.sees(`document.querySelector('[data-copy]').innerText === 'Copy'`)
		})
	}

	t.Run("unless it fails", func(t *testing.T) {
		b := open(t, look{width: 1280, height: 900}, serve(t, stuck(t, "")))
		b.run(plainHTTP + `; document.execCommand = () => false`)
		b.do(chromedp.Click(chromedp.CSS("[data-copy]")))
		b.sees(`document.querySelector('[data-copy]').innerText === 'Failed'`)
		assert.Contains(t, eval[string](b, selectedText), "holdfast show stock/sku-2217")
	})
}

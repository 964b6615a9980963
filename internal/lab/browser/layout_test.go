package browser_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// cutOff lists what does not fit, except names: they end in an ellipsis and are whole in the tooltip.
const cutOff = `[...document.querySelectorAll('main *, header *')]
	.filter(e => e.clientWidth && e.scrollWidth > e.clientWidth + 1 && !e.closest('.name, .by, .cut, svg, input'))
	.map(e => e.outerHTML.slice(0, 200))`

// tags are all elements of the template. Names must add none.
const tags = ` A B BODY BUTTON CODE DD DIV DL DT FOOTER FORM H1 H2 HEAD HEADER HTML I INPUT LI LINK MAIN META OL P SCRIPT SMALL SPAN
	TABLE TBODY TD TH THEAD TIME TITLE TR path svg `

func TestEveryStateFitsEveryScreen(t *testing.T) {
	for _, s := range scenes {
		t.Run(s.name, func(t *testing.T) {
			url := serve(t, s.play(t, s.query))
			for _, l := range []look{{width: 1280, height: 900}, {width: 1280, height: 900, dark: true}, {width: 390, height: 860}, {width: 390, height: 860, dark: true}} {
				t.Run(fmt.Sprint(l.width, l.dark), func(t *testing.T) {
					b := open(t, l, url)
					keep(t, fmt.Sprintf("%s-%d-%t.png", s.name, l.width, l.dark), b)
					// A phone widens innerWidth to fit the content.
					assert.Equal(t, l.width, eval[int64](b, `document.documentElement.scrollWidth`), "the page scrolls sideways")
					assert.Empty(t, eval[[]string](b, cutOff))
					assert.LessOrEqual(t, eval[int](b, `document.querySelectorAll('*').length`), 5000)
					for _, tag := range eval[[]string](b, `[...new Set([...document.querySelectorAll('*')].map(e => e.nodeName))]`) {
						assert.Contains(t, strings.Fields(tags), tag)
					}
					ids := eval[[]string](b, `[...document.querySelectorAll('[id]')].map(e => e.id).sort()`)
					assert.Equal(t, slices.Compact(slices.Clone(ids)), ids, "updates need unique ids")
					b.mu.Lock()
					defer b.mu.Unlock()
					assert.Empty(t, b.messages, "of the console, the content security policy, and dialogs")
					for _, r := range b.requests {
						assert.True(t, strings.HasPrefix(r, url) || strings.HasPrefix(r, "data:image/"), "request for %s", r)
					}
				})
			}
		})
	}
}

func TestALongNameWrapsOnASmallPhone(t *testing.T) {
	b := open(t, look{width: 320, height: 1700}, serve(t, longNames(t, "")))
	keep(t, "long-320.png", b)
	assert.Equal(t, 320, eval[int](b, `document.documentElement.scrollWidth`))
	assert.Empty(t, eval[[]string](b, `[...document.querySelectorAll('h1, h1 span, code')].filter(e => e.scrollWidth > e.clientWidth + 1).map(e => e.outerHTML)`))
	assert.Contains(t, eval[string](b, `document.querySelector('code').innerText`), "two  spaces"+longWord, "what a selection copies")
}

func TestThePageWorksWithoutScripts(t *testing.T) {
	url := serve(t, stuck(t, ""))
	const words = `document.querySelector('main').innerText.replaceAll('Copy', '').replace(/\s+/g, ' ')`
	with, without := open(t, look{width: 1280, height: 900}, url), open(t, look{width: 1280, height: 900, still: true}, url)
	got := eval[string](without, words)
	require.Contains(t, got, "stock/sku-2217 looks stuck")
	assert.Equal(t, eval[string](with, words), got)
	assert.Zero(t, eval[int](without, `[...document.querySelectorAll('button')].filter(b => b.offsetWidth).length`), "buttons that would do nothing")
}

// labelled returns the texts of some elements, each with the label that the style sheet puts before it.
func (b *tab) labelled(selector string) []string {
	b.t.Helper()
	return eval[[]string](b, `[...document.querySelectorAll('`+selector+`')].map(e =>
		(getComputedStyle(e, '::before').content.replace('none', '').replaceAll('"', '') + ' ' + e.innerText).replace(/\s+/g, ' ').trim())`)
}

func TestAPhoneShowsTheStoresStateAndLabelsEachFigure(t *testing.T) {
	phone := look{width: 390, height: 860}
	url := serve(t, stuck(t, ""))
	b := open(t, phone, url)
	assert.Equal(t, "Lock store answers in 0.4\u00a0ms", b.text("#store"))
	assert.True(t, b.isInView("#store"))
	assert.Equal(t, []string{"Held for: 14 min 2 s", "Waiting for: 13 min 40 s"}, b.labelled(".calls td.n")[:2])
	assert.Equal(t, []string{"Held by: inventory-sync-5d9f:1 14 min", "Waiting: 38 2 queued", "Longest wait: 13 min"},
		b.labelled(".locks tbody tr:first-child :is(.by, .n)"))
	assert.Equal(t, "38 2 queued", open(t, look{width: 1280, height: 900}, url).labelled(".locks td.n")[0], "a wide table has its heads")

	b = open(t, phone, serve(t, down(t, "")))
	assert.Contains(t, b.text("#store"), "does not answer")
	assert.True(t, b.isInView("#store"))
	assert.Contains(t, b.labelled(".calls td.n")[0], "Lease ends in: ")

	b = open(t, phone, serve(t, scheduled(t, "")))
	assert.Contains(t, b.labelled(".jobs .wide")[0], "Last run: 12 min ago")
	assert.Equal(t, "Next: due in 47 min", b.labelled(".jobs td:nth-child(4)")[0])

	b = open(t, phone, serve(t, scheduled(t, "name=billing/export")))
	assert.Equal(t, []string{"Due: 03:00:00", "failed", "Began: 03:00:00 on worker-5d9f:1", "Took: 15 s"}, b.labelled(".runs td")[:4])
}

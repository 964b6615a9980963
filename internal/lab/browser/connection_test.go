package browser_test

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const isLost = `(document.querySelector('#lost').innerText !== '')`

// recordNotices makes window.notices list every notice of a lost connection, however briefly it is shown.
func (b *tab) recordNotices() {
	b.t.Helper()
	b.run(`window.notices = []; const lost = document.querySelector('#lost');
		new MutationObserver(() => notices.push(lost.textContent)).observe(lost, { childList: true })`)
}

// occupy opens a stream as another viewer does.
func (s *site) occupy(t *testing.T) (leave func()) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL+"?live", http.NoBody)
	require.NoError(t, err)
	r.Header.Set("Connection", "keep-alive")
	answer, err := s.Client().Do(r)
	require.NoError(t, err)
	leave = func() { _ = answer.Body.Close() }
	t.Cleanup(leave)
	_, err = bufio.NewReader(answer.Body).ReadString('\n')
	require.NoError(t, err)
	return leave
}

func TestTheSeventeenthViewerIsToldWhyAndStillGetsUpdates(t *testing.T) {
	t.Parallel()
	s := live(t)
	var leave func()
	for range 16 {
		leave = s.occupy(t)
	}
	b := open(t, look{width: 1280, height: 900}, s.URL)
	b.recordNotices()
	b.sees(`document.querySelector('#crowded')?.innerText.includes('16 other viewers already get live updates')`)
	keep(t, "crowded.png", b)
	s.use(t, "later")
	b.sees(`!!document.querySelector('[title=later]')`)
	b.awaitUpdates(1)

	leave()
	b.sees(`!document.querySelector('#crowded')`)
	assert.Empty(t, eval[[]string](b, `notices`))
}

func TestAHealthyPageShowsNoNoticeEvenIfAProxyCutsItsStream(t *testing.T) {
	t.Parallel()
	s := live(t)
	b := open(t, look{width: 1280, height: 900}, s.URL)
	b.recordNotices()
	b.awaitUpdates(10) // This outlasts the timer.
	s.CloseClientConnections()
	b.awaitUpdates(2)
	assert.Empty(t, eval[[]string](b, `notices`))
}

func TestAPageThatIsRefusedSaysSoAndTriesAgain(t *testing.T) {
	t.Parallel()
	s := live(t)
	b := open(t, look{width: 1280, height: 900}, s.URL)
	b.awaitUpdates(1)
	s.intercept.Store(new(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) })))
	s.CloseClientConnections()
	b.sees(`document.querySelector('#lost').innerText.includes('answers with an error')`)
	s.intercept.Store(nil)
	b.sees("!" + isLost)
}

// After a laptop has slept, a connection can look open and never deliver again.
func TestAStreamThatStaysSilentIsReplaced(t *testing.T) {
	t.Parallel()
	s := live(t)
	s.intercept.Store(new(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.intercept.Store(nil)
		w.Header().Set("Content-Type", "text/event-stream")
		assert.NoError(t, http.NewResponseController(w).Flush())
		<-r.Context().Done()
	})))
	b := open(t, look{width: 1280, height: 900}, s.URL)
	b.recordNotices()
	b.awaitUpdates(1)
	assert.Contains(t, eval[string](b, `notices[0]`), "Connection lost")
	assert.False(t, eval[bool](b, isLost))
}

// replay answers the next request for a stream with one page over and over, changed by edit.
func (s *site) replay(t *testing.T, edit *strings.Replacer) {
	t.Helper()
	w := world{t: t, page: s.page}
	_, main, _ := strings.Cut(edit.Replace(w.get("")), "</header>")
	main, _, _ = strings.Cut(main, `<p id="held"`)
	s.intercept.Store(new(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.intercept.Store(nil)
		w.Header().Set("Content-Type", "text/event-stream")
		for tick := time.Tick(time.Second); r.Context().Err() == nil; <-tick {
			_, _ = io.WriteString(w, "data: "+strings.ReplaceAll(main, "\n", " ")+"\n\n")
			_ = http.NewResponseController(w).Flush()
		}
	})))
}

func TestUpdatesThatPileUpOnASlowLinkAreSkipped(t *testing.T) {
	t.Parallel()
	s := live(t)
	s.replay(t, strings.NewReplacer("No lock yet", "Long ago"))
	b := open(t, look{width: 1280, height: 900}, s.URL)
	b.sees(`document.querySelector('h1').innerText.includes('Long ago')`)
	b.sees(`document.querySelector('h1').innerText.includes('No lock yet')`)
}

func TestATabAsksForAReloadAfterADeployOfAnotherVersion(t *testing.T) {
	t.Parallel()
	s := live(t)
	s.replay(t, strings.NewReplacer(`data-version="`, `data-version="next`, "No lock yet", "Another layout"))
	b := open(t, look{width: 1280, height: 900}, s.URL)
	b.sees(`document.querySelector('#lost').innerText.includes('Reload the page')`)
	assert.Contains(t, b.text("h1"), "No lock yet")

	b.do(chromedp.Click(chromedp.CSS("[data-pause]")))
	assert.False(t, eval[bool](b, isLost), "a paused page does not know what the service does")
}

func TestTheHeaderNamesTheProcessThatSendsTheUpdates(t *testing.T) {
	t.Parallel()
	s := live(t)
	s.replay(t, strings.NewReplacer(`data-self="`, `data-self="pod-2`))
	b := open(t, look{width: 1280, height: 900}, s.URL)
	b.sees(`document.querySelector('#self').innerText === 'pod-2'`)
}

func TestTheTabSaysWhenTheProcessIsGone(t *testing.T) {
	t.Parallel()
	s := live(t)
	b := open(t, look{width: 1280, height: 900}, s.URL)
	b.sees(`document.querySelector('h1').textContent === 'No lock yet in this process'`)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	require.NoError(t, s.Config.Shutdown(ctx), "an open tab does not keep a server from ending")
	b.sees(`document.querySelector('#lost').innerText.includes('Connection lost')`)
}

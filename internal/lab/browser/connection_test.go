package browser_test

import (
	"bufio"
	"context"
	"net/http"
	"testing"
	"time"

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
	b.sees(`document.querySelector('#lost').innerText.includes('refuses updates')`)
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

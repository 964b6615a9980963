package lockpage_test

import (
	"bufio"
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

func TestWhoMaySeeThePage(t *testing.T) {
	for _, tc := range []struct {
		name, from, host, header string
		want                     int
	}{
		{"from this machine", "127.0.0.1:1", "localhost:8080", "", 200},
		{"by IPv6", "[::1]:1", "[::1]:8080", "", 200},
		{"an IPv4 address in IPv6", "[::ffff:127.0.0.1]:1", "127.0.0.1", "", 200},
		{"a name below localhost", "127.0.0.1:1", "shop.localhost.", "", 200},
		{"from elsewhere", "10.0.0.7:1", "localhost", "", 403},
		{"another host's name leads here", "127.0.0.1:1", "evil.example", "", 403},
		{"another address of this machine", "127.0.0.1:1", "10.0.0.7", "", 403},
		{"a name that only looks like it", "127.0.0.1:1", "notlocalhost", "", 403},
		{"through a proxy", "127.0.0.1:1", "localhost", "X-Forwarded-For", 403},
		{"through a modern proxy", "127.0.0.1:1", "localhost", "Forwarded", 403},
		{"not from a network", "@", "localhost", "", 403},
	} {
		t.Run(tc.name, func(t *testing.T) {
			for _, query := range []string{"", "?css", "?js"} {
				r := httptest.NewRequest(http.MethodGet, "/debug/locks"+query, nil)
				r.RemoteAddr, r.Host = tc.from, tc.host
				r.Header.Set("Connection", "keep-alive")
				if tc.header != "" {
					r.Header.Set(tc.header, "for=1.2.3.4")
				}
				w := httptest.NewRecorder()
				lockpage.New().ServeHTTP(w, r)
				assert.Equal(t, tc.want, w.Code)
				if tc.want == http.StatusForbidden {
					assert.Contains(t, w.Body.String(), "lockpage.Allow")
				}
				assert.Contains(t, w.Header().Get("Content-Security-Policy"), "default-src 'none'")
				assert.Equal(t, "nosniff", w.Header().Get("X-Content-Type-Options"))
			}
		})
	}
}

func TestAllowDecidesAlone(t *testing.T) {
	page := lockpage.New(lockpage.Allow(func(r *http.Request) bool { return r.Header.Get("Admin") != "" }))
	r := httptest.NewRequest(http.MethodGet, "http://ops.example/locks", nil)
	w := httptest.NewRecorder()
	page.ServeHTTP(w, r)
	assert.Equal(t, http.StatusForbidden, w.Code)
	r.Header.Set("Admin", "yes")
	w = httptest.NewRecorder()
	page.ServeHTTP(w, r)
	assert.Equal(t, http.StatusOK, w.Code)
}

func TestThePageIsReadOnly(t *testing.T) {
	for method, want := range map[string]int{http.MethodPost: 405, http.MethodDelete: 405, http.MethodHead: 200} {
		r := httptest.NewRequest(method, "http://localhost/", nil)
		r.RemoteAddr = "127.0.0.1:1"
		r.Header.Set("Connection", "keep-alive")
		w := httptest.NewRecorder()
		lockpage.New().ServeHTTP(w, r)
		assert.Equal(t, want, w.Code, method)
	}
}

func TestPagesOfOtherSitesAreRefused(t *testing.T) {
	for _, tc := range []struct {
		name, site, mode, dest string
		want                   int
	}{
		{"an image elsewhere", "cross-site", "no-cors", "image", 403},
		{"a stream elsewhere", "cross-site", "cors", "empty", 403},
		{"a frame elsewhere", "cross-site", "navigate", "iframe", 403},
		{"a link elsewhere", "cross-site", "navigate", "document", 200},
		{"the page's own script", "same-origin", "cors", "empty", 200},
		{"typed", "none", "navigate", "document", 200},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := httptest.NewRequest(http.MethodGet, "http://localhost/", nil)
			r.Header = http.Header{"Sec-Fetch-Site": {tc.site}, "Sec-Fetch-Mode": {tc.mode}, "Sec-Fetch-Dest": {tc.dest}}
			w := httptest.NewRecorder()
			lockpage.New(lockpage.Allow(func(*http.Request) bool { return true })).ServeHTTP(w, r)
			assert.Equal(t, tc.want, w.Code)
		})
	}
}

// Comparing 10,000 names with a long text took seconds, in which no call of the process went on.
func TestOfALongSearchOnlyTheFirstCounts(t *testing.T) {
	page := lockpage.New()
	name := strings.Repeat("Ä", 50)
	observe(page, name, func() {})
	assert.Contains(t, read(t, page, "q="+name+strings.Repeat("A", 100_000)), "1 with “"+name+"” in the name")
	assert.Contains(t, read(t, page, "q=a"+name), "0 with “a"+name[:98]+"” in the name", "no letter is cut in two")
}

// Anybody can write a link, and an operator who follows it trusts the page.
func TestALinkMakesNoCommand(t *testing.T) {
	page := lockpage.New()
	assert.NotContains(t, ask(page, "name=order").Body.String(), "holdfast watch")
	observe(page, "order", func() {})
	assert.Contains(t, ask(page, "name=order").Body.String(), "holdfast watch order")
}

// watch opens the stream of a page and returns its messages.
func watch(t *testing.T, url string) (int, <-chan string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url+"?live", nil)
	require.NoError(t, err)
	r.Header.Set("Connection", "keep-alive")
	answer, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	t.Cleanup(func() { answer.Body.Close() })
	messages := make(chan string)
	go func() {
		defer close(messages)
		lines := bufio.NewScanner(answer.Body)
		lines.Buffer(nil, 1<<20)
		message := ""
		for lines.Scan() {
			if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
				message += data + "\n"
				continue
			}
			select {
			case messages <- message:
			case <-t.Context().Done():
				return
			}
			message = ""
		}
	}()
	return answer.StatusCode, messages
}

func serve(t *testing.T, page http.Handler) *httptest.Server {
	server := httptest.NewUnstartedServer(page)
	server.Config.WriteTimeout = 300 * time.Millisecond // a stream outlives it
	server.Start()
	t.Cleanup(server.Close)
	return server
}

func TestStreamSendsWhatIsNew(t *testing.T) {
	page := lockpage.New()
	_, messages := watch(t, serve(t, page).URL)
	assert.Contains(t, <-messages, "No lock yet")
	observe(page, "first", func() {})
	assert.Contains(t, <-messages, `title="first"`)
}

func TestStreamAsksNginxNotToBufferIt(t *testing.T) {
	server := serve(t, lockpage.New())
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL+"?live", http.NoBody)
	require.NoError(t, err)
	r.Header.Set("Connection", "keep-alive")
	answer, err := server.Client().Do(r)
	require.NoError(t, err)
	defer answer.Body.Close()
	assert.Equal(t, "no", answer.Header.Get("X-Accel-Buffering"))
}

func TestACarriageReturnDoesNotSplitAMessage(t *testing.T) {
	page := lockpage.New()
	call := guard.Call{Name: "a", Class: "one\rtwo", At: time.Now()}
	page.End(page.Begin(t.Context(), call), guard.Outcome{Call: call})
	_, messages := watch(t, serve(t, page).URL)
	assert.Contains(t, <-messages, "one&#13;two")
}

func TestShutdownEndsStreams(t *testing.T) {
	server := serve(t, lockpage.New())
	for range 2 {
		_, messages := watch(t, server.URL)
		<-messages
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	assert.NoError(t, server.Config.Shutdown(ctx))
}

func TestBeyondSixteenViewersEachGetsOneUpdateAndTheReason(t *testing.T) {
	server := serve(t, lockpage.New())
	for range 16 {
		status, messages := watch(t, server.URL)
		require.Equal(t, http.StatusOK, status)
		assert.NotContains(t, <-messages, "viewers")
	}
	status, messages := watch(t, server.URL)
	assert.Equal(t, http.StatusOK, status)
	var all strings.Builder
	for message := range messages {
		all.WriteString(message)
	}
	assert.Equal(t, 1, strings.Count(all.String(), "16 other viewers already get live updates"))
}

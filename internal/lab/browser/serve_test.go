package browser_test

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

// serve shows a page that was made before, as the handler would. Its stream says nothing.
func serve(t *testing.T, html string) string {
	page := lockpage.New()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch q := r.URL.Query(); {
		case q.Has("live"):
			w.Header().Set("Content-Type", "text/event-stream")
			http.NewResponseController(w).Flush()
			<-r.Context().Done()
		case q.Has("css"), q.Has("js"):
			page.ServeHTTP(w, r)
		default:
			h := httptest.NewRecorder()
			page.ServeHTTP(h, r)
			maps.Copy(w.Header(), h.Header())
			w.Write([]byte(html))
		}
	}))
	t.Cleanup(s.Close)
	t.Cleanup(s.CloseClientConnections)
	return s.URL + "/debug/locks"
}

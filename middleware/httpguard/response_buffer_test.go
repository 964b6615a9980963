package httpguard_test

import (
	"bufio"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// headerWatcher counts how often its header is fetched after a hijack.
type headerWatcher struct {
	http.ResponseWriter
	hijacked bool
	fetched  int
}

func (w *headerWatcher) Header() http.Header {
	if w.hijacked {
		w.fetched++
	}
	return w.ResponseWriter.Header()
}

func (w *headerWatcher) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	w.hijacked = true
	return nil, nil, nil
}

// The goroutine that serves such a connection may still change the header, which net/http no longer reads either.
func TestTheHeaderOfAHijackedConnectionIsNotRead(t *testing.T) {
	g := inMemory(t)
	for name, wrap := range map[string]func(http.Handler) http.Handler{
		"New":   httpguard.New(g, httpguard.Header("User")),
		"Track": httpguard.Track(g),
	} {
		t.Run(name, func(t *testing.T) {
			original := &headerWatcher{ResponseWriter: httptest.NewRecorder()}
			wrap(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				_, _, err := http.NewResponseController(w).Hijack()
				assert.NoError(t, err)
			})).ServeHTTP(original, payment())
			assert.True(t, original.hijacked)
			assert.Zero(t, original.fetched)
		})
	}
}

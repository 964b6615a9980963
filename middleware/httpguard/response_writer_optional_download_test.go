package httpguard_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// sendfile counts the bytes that come through its ReadFrom.
type sendfile struct {
	*httptest.ResponseRecorder
	copied int64
}

func (w *sendfile) ReadFrom(src io.Reader) (int64, error) {
	n, err := io.Copy(w.ResponseRecorder, src)
	w.copied += n
	return n, err
}

func TestADownloadUsesReadFromUnlessItIsHeldBack(t *testing.T) {
	const size = 10_000
	file := strings.Repeat("0123456789", size/10)
	for name, tc := range map[string]struct {
		before string
		locked bool
		copied int64
	}{
		"with a status":          {before: "200", copied: size},
		"without a status":       {copied: size - 512},
		"after the cancellation": {before: "outlive"},
		"under a lock":           {before: "200", locked: true},
	} {
		t.Run(name, func(t *testing.T) {
			withService(t, 0, func(t *testing.T, _ *service) {
				g, w := inMemory(t), &sendfile{ResponseRecorder: httptest.NewRecorder()}
				middleware := httpguard.Track(g)
				if tc.locked {
					middleware = httpguard.New(g, httpguard.Header("User"))
				}
				shutDownSoon(g, time.Second)
				middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					w.Header().Set("Content-Length", strconv.Itoa(size))
					_, offered := w.(io.ReaderFrom)
					assert.Equal(t, !tc.locked, offered)
					scripted(tc.before)(w, r)
					_, err := io.CopyN(w, strings.NewReader(file), size)
					assert.NoError(t, err)
					<-r.Context().Done() // The response now stands only if each byte was counted.
				})).ServeHTTP(w, payment())
				assert.Equal(t, file, w.Body.String())
				assert.Equal(t, tc.copied, w.copied)
			})
		})
	}
}

func TestADownloadThatFailsAtOnceLeavesTheStatusOpen(t *testing.T) {
	withService(t, 0, func(t *testing.T, _ *service) {
		g, w := inMemory(t), &sendfile{ResponseRecorder: httptest.NewRecorder()}
		shutDownSoon(g, time.Second)
		httpguard.Track(g)(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, err := io.Copy(w, iotest.ErrReader(os.ErrNotExist))
			assert.ErrorIs(t, err, os.ErrNotExist)
			scripted("404 outlive")(w, r)
		})).ServeHTTP(w, payment())
		assert.Equal(t, http.StatusNotFound, w.Code)
	})
}

func TestTrackHasReadFromOnlyIfTheServerHasIt(t *testing.T) {
	g := inMemory(t)
	abilitiesOf := func(w http.ResponseWriter) (has [3]bool) {
		_, has[0] = w.(io.ReaderFrom)
		_, has[1] = w.(http.Flusher)
		_, has[2] = w.(http.Hijacker)
		return has
	}
	compare := http.HandlerFunc(func(original http.ResponseWriter, r *http.Request) {
		httpguard.Track(g)(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			assert.Equal(t, abilitiesOf(original), abilitiesOf(w))
		})).ServeHTTP(original, r)
	})
	answers(t, compare, payment(), 200)
	server := httptest.NewServer(compare)
	defer server.Close()
	response, err := server.Client().Get(server.URL)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
}

func BenchmarkDownload(b *testing.B) {
	g, err := guard.New(memstore.New())
	require.NoError(b, err)
	for _, mib := range []int64{4, 40} {
		dir := b.TempDir()
		require.NoError(b, os.WriteFile(filepath.Join(dir, "file"), make([]byte, mib<<20), 0o600))
		bare := http.FileServer(http.Dir(dir))
		for name, h := range map[string]http.Handler{"bare": bare, "tracked": httpguard.Track(g)(bare)} {
			b.Run(fmt.Sprintf("%dMiB/%s", mib, name), func(b *testing.B) {
				server := httptest.NewServer(h)
				defer server.Close()
				body := make([]byte, mib<<20)
				b.SetBytes(mib << 20)
				for b.Loop() {
					response, err := server.Client().Get(server.URL + "/file")
					require.NoError(b, err)
					_, err = io.ReadFull(response.Body, body)
					require.NoError(b, err)
					require.NoError(b, response.Body.Close())
				}
			})
		}
	}
}

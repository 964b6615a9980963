package httpguard_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// flushing is a wrapper without Unwrap, like those of many loggers and of gin's gzip.
type flushing struct{ http.ResponseWriter }

func (w flushing) Flush() { w.ResponseWriter.(http.Flusher).Flush() }

func behindWrappers(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { next.ServeHTTP(&flushing{flushing{w}}, r) })
}

func TestAResponseBreaksOffBehindARecoveryAndWrappersWithoutUnwrap(t *testing.T) {
	for proto, start := range protocols {
		t.Run(proto, func(t *testing.T) {
			l := newLocks(t)
			s := start(t, swallow(behindWrappers(routed(byID(l), scripted("write flush write")))))
			_, err := fetch(s, "/orders/42")
			assert.NoError(t, err, "while the lease stands")
			lostAtRelease(l)
			_, err = fetch(s, "/orders/42")
			assert.Error(t, err)
		})
	}
}

func TestAnIdempotentPanicBreaksOffBehindWrappersWithoutUnwrap(t *testing.T) {
	once := httpguard.Idempotent(inMemory(t), httpguard.Header("User"), time.Hour)
	s := live(t, swallow(behindWrappers(routed(once, func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, strings.Repeat("row\n", 30000))
		panic("a bug")
	}))))
	r, _ := http.NewRequest(http.MethodPost, s.URL+"/orders/42", http.NoBody)
	r.Header = http.Header{"User": {"ann"}, "Idempotency-Key": {"k"}}
	response, err := s.Client().Do(r)
	if err == nil {
		defer response.Body.Close()
		_, err = io.ReadAll(response.Body)
	}
	assert.Error(t, err)
}

// separate records a response of its own, although it embeds that of its request.
type separate struct {
	http.ResponseWriter
	recorded *httptest.ResponseRecorder
}

func (w separate) Header() http.Header         { return w.recorded.Header() }
func (w separate) WriteHeader(status int)      { w.recorded.WriteHeader(status) }
func (w separate) Write(p []byte) (int, error) { return w.recorded.Write(p) }

func TestASeparateResponseThatBreaksOffLeavesTheConnectionAlone(t *testing.T) {
	part := swallow(routed(byID(newLocks(t)), func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	s := live(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		part.ServeHTTP(separate{w, httptest.NewRecorder()}, r)
		io.WriteString(w, "one part has failed")
	}))
	_, err := fetch(s, "/orders/42")
	assert.NoError(t, err)
}

// lazy sends the header with the first Write, as gin's writer does.
type lazy struct{ http.ResponseWriter }

func (lazy) WriteHeader(int) {}

func TestAHeaderThatIsSetTooLateDoesNotReachTheClientThroughALazyWriter(t *testing.T) {
	for name, size := range map[string]int{"buffered": 10, "large": 100 << 10} {
		t.Run(name, func(t *testing.T) {
			locked := routed(byID(newLocks(t)), func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Early", "yes")
				w.WriteHeader(http.StatusOK)
				w.Header().Set("Late", "yes")
				w.Write(make([]byte, size))
			})
			w := httptest.NewRecorder()
			locked.ServeHTTP(lazy{w}, get(t.Context(), "/orders/42"))
			sent := w.Result().Header
			assert.Equal(t, "yes", sent.Get("Early"))
			assert.Empty(t, sent.Get("Late"))
			assert.Equal(t, "yes", w.Header().Get("Late"), "it may be a trailer")
		})
	}
}

func TestAPanicAfterALostLeaseLeavesTheAnswerToTheRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLocks(t, guard.MaxHold(time.Second))
		w, panicked := serve(routed(byID(l), func(w http.ResponseWriter, r *http.Request) {
			scripted("declare 201 write outlive")(w, r)
			panic("a bug")
		}), get(t.Context(), "/orders/42"))
		assert.Equal(t, "a bug", panicked)
		assert.Empty(t, w.Header())
		assert.Empty(t, w.Body.String())
	})
}

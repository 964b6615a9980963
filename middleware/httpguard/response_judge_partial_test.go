package httpguard_test

import (
	"context"
	"crypto/rand"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// scripted returns a handler that takes the steps which script lists.
func scripted(script string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		for step := range strings.FieldsSeq(script) {
			map[string]func(){
				"declare": func() { w.Header().Set("Content-Length", "8") },
				"200":     func() { w.WriteHeader(http.StatusOK) },
				"201":     func() { w.WriteHeader(http.StatusCreated) },
				"204":     func() { w.WriteHeader(http.StatusNoContent) },
				"206":     func() { w.WriteHeader(http.StatusPartialContent) },
				"404":     func() { w.WriteHeader(http.StatusNotFound) },
				"write":   func() { io.WriteString(w, "half") },
				"flush":   func() { http.NewResponseController(w).Flush() },
				"outlive": func() { <-r.Context().Done() },
			}[step]()
		}
	}
}

func TestOnlyAWholeResponseIsStored(t *testing.T) {
	for script, want := range map[string]int{
		"write":                       200,
		"write outlive":               500,
		"write outlive write":         500,
		"outlive write":               200,
		"200 write outlive":           200,
		"declare write outlive write": 200,
		"declare":                     500,
		"declare write":               500,
		"declare 201 write":           500,
		"declare write flush":         500,
	} {
		t.Run(script, func(t *testing.T) {
			for _, locked := range []bool{false, true} {
				withService(t, 1, func(t *testing.T, s *service) {
					handler := scripted(script)
					if locked {
						handler = httpguard.New(inMemory(t), httpguard.Header("User"))(handler).ServeHTTP
					}
					once, _ := s.replica(handler)
					ctx, cancel := context.WithTimeout(t.Context(), time.Second)
					defer cancel()
					answers(t, once, payment().WithContext(ctx), want)
					repeat := answers(t, once, payment(), want)
					assert.Equal(t, want == http.StatusOK, strings.Contains(repeat.Body.String(), "half"))
				})
			}
		})
	}
}

func TestAFlushedResponseThatIsCutShortBreaksOff(t *testing.T) {
	withService(t, 1, func(t *testing.T, s *service) {
		once, _ := s.replica(scripted("flush outlive"))
		locked := httpguard.New(inMemory(t), httpguard.Header("User"))(scripted("flush outlive"))
		limited := func() *http.Request {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			t.Cleanup(cancel)
			return payment().WithContext(ctx)
		}
		answers(t, once, limited(), 500)
		assert.PanicsWithValue(t, http.ErrAbortHandler, func() { locked.ServeHTTP(httptest.NewRecorder(), limited()) })

		ctx, hangUp := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, hangUp)
		assert.NotPanics(t, func() { locked.ServeHTTP(httptest.NewRecorder(), payment().WithContext(ctx)) })
	})
}

// hungUp is the connection of a client that has left.
type hungUp struct{ http.ResponseWriter }

func (hungUp) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }

func TestALargeResponseIsUnknownOnlyIfTheHandlerLeftItIncomplete(t *testing.T) {
	for length, want := range map[string]int{"": http.StatusGone, "200000": http.StatusGone, "200001": http.StatusInternalServerError} {
		withService(t, 1, func(t *testing.T, s *service) {
			once, _ := s.replica(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Length", length)
				_, err := io.CopyN(w, rand.Reader, 200_000)
				assert.NoError(t, err)
			})
			first := func() { once.ServeHTTP(hungUp{httptest.NewRecorder()}, payment()) }
			if want == http.StatusGone {
				first()
			} else {
				assert.PanicsWithValue(t, http.ErrAbortHandler, first)
			}
			answers(t, once, payment(), want)
		})
	}
}

// compressing changes the header when the response begins, as compression does.
type compressing struct {
	http.ResponseWriter
	begun bool
}

func (w *compressing) WriteHeader(int) {
	w.begun = true
	w.Header().Del("Content-Length")
	w.Header().Set("Content-Encoding", "gzip")
}

func (w *compressing) Write(p []byte) (int, error) {
	if !w.begun {
		w.WriteHeader(http.StatusOK)
	}
	return w.ResponseWriter.Write(p)
}

func TestTheHeaderOfCompressionOutsideIsKept(t *testing.T) {
	for _, script := range []string{"declare write write", "declare 200 write write"} {
		w := httptest.NewRecorder()
		httpguard.New(inMemory(t), httpguard.Header("User"))(scripted(script)).ServeHTTP(&compressing{ResponseWriter: w}, payment())
		assert.Equal(t, "gzip", w.Header().Get("Content-Encoding"), script)
		assert.Empty(t, w.Header().Get("Content-Length"), script)
	}
}

func TestAnAbortReachesTheClientEvenIfARecoverySwallowsIt(t *testing.T) {
	abort := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	once := httpguard.Idempotent(inMemory(t), httpguard.Header("User"), time.Hour)(abort)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		defer func() { _ = recover() }()
		once.ServeHTTP(w, payment())
	}))
	defer server.Close()
	_, err := server.Client().Post(server.URL, "", nil) //nolint:bodyclose // There is no response.
	require.Error(t, err)
}

// shutDownSoon begins a Shutdown after a second, which runs out of time after drain.
func shutDownSoon(g *guard.Guard, drain time.Duration) {
	time.AfterFunc(time.Second, func() {
		ctx, cancel := context.WithTimeout(context.Background(), drain)
		defer cancel()
		_ = g.Shutdown(ctx)
	})
}

func TestWhatAHandlerAnswersInTheGraceOfShutdown(t *testing.T) {
	for script, want := range map[string]int{
		"outlive 201":                     201,
		"outlive 200":                     200,
		"outlive 200 write":               200,
		"outlive declare write write":     200,
		"declare 201 write write outlive": 201,
		"204 outlive":                     204,
		"404 write outlive":               404,
		"outlive":                         500,
		"outlive write":                   500,
		"outlive declare 200 write":       500,
		"write outlive":                   500,
		"write outlive 200":               500,
		"200 outlive":                     500,
		"200 write outlive":               500,
		"201 outlive":                     500,
		"201 write outlive":               500,
		"206 write outlive write":         500,
	} {
		t.Run(script, func(t *testing.T) {
			withService(t, 0, func(t *testing.T, s *service) {
				g, err := guard.New(s.store)
				require.NoError(t, err)
				once, lock := httpguard.Idempotent(g, httpguard.Header("User"), time.Hour), httpguard.New(g, httpguard.Header("User"))
				shutDownSoon(g, time.Second)
				answers(t, httpguard.Track(g)(once(lock(scripted(script)))), payment(), want)
				other, _ := s.replica(ok)
				answers(t, other, payment(), want)
			})
		})
	}
}

// A service that serves only while it leads has the term as the base of its requests' contexts.
func TestHalfABodyIsNotStoredWhenTheWorkAroundItsHandlerIsCancelled(t *testing.T) {
	for name, around := range map[string]func(context.Context, *guard.Guard, func(context.Context) error) error{
		"a lost lock": func(ctx context.Context, g *guard.Guard, serve func(context.Context) error) error {
			return guard.Do(ctx, g.With(guard.MaxHold(time.Second)).Name("outer"), serve)
		},
		"the end of a term": func(ctx context.Context, g *guard.Guard, serve func(context.Context) error) error {
			shutDownSoon(g, time.Minute)
			return guard.Lead(ctx, g.Name("outer"), serve)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withService(t, 1, func(t *testing.T, s *service) {
				once, _ := s.replica(scripted("200 write outlive"))
				require.Error(t, around(t.Context(), inMemory(t), func(ctx context.Context) error {
					answers(t, once, payment().WithContext(ctx), 500)
					return nil
				}))
				answers(t, once, payment(), 500)
			})
		})
	}
}

// slowRelease is a store whose releases take 400 ms.
type slowRelease struct{ *memstore.Store }

func (s slowRelease) Release(ctx context.Context, l guard.Lease) error {
	time.Sleep(400 * time.Millisecond)
	return s.Store.Release(ctx, l)
}

func TestAHandlerThatHasReturnedKeepsItsAnswerIfShutdownCancelsDuringTheRelease(t *testing.T) {
	for _, script := range []string{"", "write", "200 write flush write"} {
		t.Run(script, func(t *testing.T) {
			withService(t, 0, func(t *testing.T, s *service) {
				g, err := guard.New(slowRelease{s.store})
				require.NoError(t, err)
				once, lock := httpguard.Idempotent(g, httpguard.Header("User"), time.Hour), httpguard.New(g, httpguard.Header("User"))
				route := once(lock(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					scripted(script)(w, r)
					time.Sleep(1900 * time.Millisecond)
				})))
				withoutUnwrap := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					route.ServeHTTP(struct{ http.ResponseWriter }{w}, r)
				})
				shutDownSoon(g, time.Second)
				answers(t, httpguard.Track(g)(withoutUnwrap), payment(), 200)
				other, _ := s.replica(ok)
				answers(t, other, payment(), 200)
			})
		})
	}
}

package routers_test

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-chi/chi/v5"
	"github.com/go-chi/chi/v5/middleware"
	"github.com/klauspost/compress/gzhttp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// This file compares the answers of chi and net/http with and without holdfast. The modules for gin and echo have
// comparisons of their own.

// stack is a router with its middlewares, from the outside in. "track" marks the position of Track.
type stack struct{ router, order string }

// net/http has no compression, so it gets gzhttp. Its recovery is the server's, unless the order names one.
var stacks = []stack{
	{"chi", "logger recoverer compress track"},
	{"chi", "logger compress track recoverer"},
	{"chi", "track logger recoverer compress"},
	{"chi", "logger recoverer track"},
	{"net/http", "track"},
	{"net/http", "gzhttp track"},
	{"net/http", "recovery gzhttp track"},
	{"net/http", "track recovery gzhttp"},
	{"net/http", "recovery track timeout"},
}

// answer is all that a client and chi's logger learn of one request.
type answer struct {
	Status          int
	Header, Trailer http.Header
	Body            string
	Broken          bool // The client could not read it to its end.
	Logged          logLine
}

// logLine is a LogFormatter of chi, and the entry for one request.
type logLine struct {
	Status, Size int
	Panicked     bool
}

func (l *logLine) NewLogEntry(*http.Request) middleware.LogEntry { return l }
func (l *logLine) Panic(any, []byte)                             { l.Panicked = true }

func (l *logLine) Write(status, size int, _ http.Header, _ time.Duration, _ any) {
	l.Status, l.Size = status, size
}

// service serves every way behind a stack.
type service struct {
	server *httptest.Server
	logged chan logLine // It gets the line of each request when that has ended.
}

func newService(t *testing.T, s stack, g guarding, http2 bool) *service {
	locks, err := guard.New(memstore.New())
	require.NoError(t, err)
	var line logLine
	layers := map[string]wrapper{
		"track":     middlewares{guarding{track: g.track}, locks}.wrap,
		"logger":    middleware.RequestLogger(&line),
		"recoverer": middleware.Recoverer,
		"compress":  middleware.Compress(gzip.BestSpeed),
		"recovery":  recovered,
		"gzhttp":    func(h http.Handler) http.Handler { return gzhttp.GzipHandler(h) },
		"timeout":   func(h http.Handler) http.Handler { return http.TimeoutHandler(h, time.Minute, "") },
	}
	var around chi.Middlewares
	for name := range strings.FieldsSeq(s.order) {
		around = append(around, layers[name])
	}
	onRoute := middlewares{guarding{idempotent: g.idempotent, lock: g.lock}, locks}
	router := s.mount(around, onRoute.wrap(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { ways[r.Header.Get("Way")](w, r) })))

	logged := make(chan logLine, 1)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		line = logLine{}
		defer func() { logged <- line }()
		router.ServeHTTP(w, r)
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.EnableHTTP2 = http2
	if http2 {
		server.StartTLS()
	} else {
		server.Start()
	}
	t.Cleanup(server.Close)
	return &service{server, logged}
}

func (s stack) mount(around chi.Middlewares, route http.Handler) http.Handler {
	if s.router == "chi" {
		router := chi.NewRouter()
		router.Use(around...)
		router.Handle("/orders/{id}", route)
		return router
	}
	mux := http.NewServeMux()
	mux.Handle("/orders/{id}", route)
	return around.Handler(mux)
}

// request is one row of the comparison.
type request struct{ method, path, way string }

func requests() []request {
	all := []request{
		{"GET", "/orders/42", "Redirect"}, {"HEAD", "/orders/42", "a file"}, {"HEAD", "/orders/42", "JSON"}, {"POST", "/missing", ""},
	}
	for _, way := range slices.Sorted(maps.Keys(ways)) {
		all = append(all, request{"POST", "/orders/42", way})
	}
	return all
}

func (s *service) send(t *testing.T, row request, key string) answer {
	r, err := http.NewRequestWithContext(t.Context(), row.method, s.server.URL+row.path, strings.NewReader("cents=100"))
	require.NoError(t, err)
	r.GetBody = nil // The client must not repeat a request whose connection has broken.
	r.Header = http.Header{
		"Way": {row.way}, "User": {"ann"}, "Idempotency-Key": {key},
		"Accept-Encoding": {"gzip"}, "Content-Type": {"application/x-www-form-urlencoded"},
	}
	got := answer{Broken: true}
	if response, err := s.server.Client().Transport.RoundTrip(r); err == nil {
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		response.Header.Del("Date")
		got = answer{Status: response.StatusCode, Header: response.Header, Trailer: response.Trailer, Body: readable(body), Broken: err != nil}
	}
	select {
	case got.Logged = <-s.logged:
	case <-time.After(time.Minute):
		require.FailNow(t, "the request has not ended", "%v", row)
	}
	return got
}

// readable decodes a body that is valid gzip, and shortens a long one.
func readable(body []byte) string {
	var prefix string
	if compressed, err := gzip.NewReader(bytes.NewReader(body)); err == nil {
		if plain, err := io.ReadAll(compressed); err == nil {
			prefix, body = "gzip of ", plain
		}
	}
	if len(body) > 1000 {
		return fmt.Sprintf("%s%d bytes with the hash %x", prefix, len(body), sha256.Sum256(body))
	}
	return fmt.Sprintf("%s%q", prefix, body)
}

func TestARequestThatMeetsNoFaultGetsTheSameAnswerAsWithoutHoldfast(t *testing.T) {
	tier.SlowUnderRace(t)
	for protocol, http2 := range map[string]bool{"HTTP/1.1": false, "HTTP/2": true} {
		for _, s := range stacks {
			t.Run(protocol+"/"+s.router+"/"+s.order, func(t *testing.T) { compareStack(t, s, http2) })
		}
	}
}

func compareStack(t *testing.T, s stack, http2 bool) {
	plain, without := newService(t, s, guarding{}, http2), map[request]answer{}
	for _, row := range requests() {
		without[row] = plain.send(t, row, "unused")
	}
	for name, g := range guardings {
		guarded := newService(t, s, g, http2)
		for _, row := range requests() {
			c := comparison{request: row, stack: s, guarding: g, without: without}
			c.want, c.got = without[row], guarded.send(t, row, rand.Text())
			c.allowMeantDifference(t)
			assert.Equal(t, c.want, c.got, "%v with %s", row, name)
		}
	}
}

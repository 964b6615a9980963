package echoguard_test

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// stacks are orders of a router's middlewares. In each, "track" marks the position of Track. "logger" is echo's
// RequestLogger, and "answering-logger" one that calls the HTTPErrorHandler, as it does by default. With
// "unchecked" the HTTPErrorHandler does not check whether the response is committed.
var stacks = []string{
	"answering-logger " + manualOrder,
	"logger " + manualOrder + " timeout translate session",
	"logger " + manualOrder + " unchecked",
	"logger gzip-large track recovery unchecked",
	"track logger recovery",
	"track answering-logger recovery gzip session",
	"logger recovery session track gzip-large",
	"answering-logger recovery stamp track stamp-for-good",
	"logger recovery dump track translate",
	"logger recovery track rewrite stamp-for-good",
	"logger track recovery wrapped session",
	"answering-logger gzip track recovery session wrapped",
}

// uses are the combinations of our middlewares. All but Track stand on the route.
var uses = []string{"track", "lock", "idempotent", "skip", "track idempotent lock"}

// answer is all that a client and echo's logger learn of one request.
type answer struct {
	Status          int
	Header, Trailer http.Header
	Body            string
	Broken          bool // The client could not read it to its end.
	Logged          []logLine
}

// service serves every way behind a stack.
type service struct {
	server *httptest.Server
	logged chan []logLine // It gets the lines of each request when that has ended.
}

func newService(t *testing.T, v version, stack, use string, http2 bool) *service {
	locks := newLocks(t)
	var lines []logLine
	a := app{
		onRoute: chain(locks, strings.Replace(use, "track", "", 1)),
		handler: func(c echoContext) error { return ways[c.Request().Header.Get("Way")](c) },
	}
	for name := range strings.FieldsSeq(stack) {
		switch {
		case name == "unchecked":
			a.onError = answerAlways
		case strings.HasSuffix(name, "logger"):
			a.use = append(a.use, loggerLayer(name == "answering-logger", func(line logLine) { lines = append(lines, line) }))
		case name != "track" || strings.Contains(use, "track"):
			a.use = append(a.use, layerCalled(locks, name))
		}
	}
	s, router := &service{logged: make(chan []logLine, 1)}, v.build(a)
	s.server = serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			ofRequest := lines
			lines = nil
			s.logged <- ofRequest
		}()
		router.ServeHTTP(w, r)
	}), http2)
	return s
}

// request is one row of the comparison.
type request struct{ method, path, way string }

func requests() []request {
	all := []request{
		{"GET", "/orders/42", "Redirect"}, {"GET", "/orders/42", "an error"},
		{"HEAD", "/orders/42", "File"}, {"HEAD", "/orders/42", "JSON"}, {"HEAD", "/orders/42", "an error"},
		{"POST", "/missing", ""}, {"PUT", "/orders/42", ""}, {"OPTIONS", "/orders/42", ""},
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

const gzipOf = "gzip of "

// readable decodes a body that is valid gzip, and shortens a long one.
func readable(body []byte) string {
	var prefix string
	if compressed, err := gzip.NewReader(bytes.NewReader(body)); err == nil {
		if plain, err := io.ReadAll(compressed); err == nil {
			prefix, body = gzipOf, plain
		}
	}
	if len(body) > 1000 {
		return fmt.Sprintf("%s%d bytes with the hash %x", prefix, len(body), sha256.Sum256(body))
	}
	return fmt.Sprintf("%s%q", prefix, body)
}

func TestARequestThatMeetsNoFaultGetsTheSameAnswerAsWithoutHoldfast(t *testing.T) {
	tier.SlowUnderRace(t)
	onBoth(t, func(t *testing.T, v version) {
		for protocol, http2 := range protocols {
			for i, stack := range stacks {
				if !tier.Long() && http2 && i > 0 { // The first is that of the manual.
					break
				}
				t.Run(protocol+"/"+stack, func(t *testing.T) { compareStack(t, v, stack, http2) })
			}
		}
	})
}

func compareStack(t *testing.T, v version, stack string, http2 bool) {
	plain, without := newService(t, v, stack, "", http2), map[request]answer{}
	for _, row := range requests() {
		without[row] = plain.send(t, row, "unused")
	}
	for _, use := range uses {
		guarded := newService(t, v, stack, use, http2)
		for _, row := range requests() {
			c := comparison{request: row, major: v.major, stack: stack, use: use, without: without}
			c.want, c.got = without[row], guarded.send(t, row, rand.Text())
			c.allowMeantDifference(t)
			assert.Equal(t, c.want, c.got, "%v with %s", row, use)
		}
	}
}

func TestARepeatGetsTheFirstAnswerOrAFailure(t *testing.T) {
	// These handlers do not finish their answer, or leave it to a middleware outside.
	unknown := []string{
		"an error after the answer", "an error after a row", "a stream that fails",
		"a panic", "a panic after a header", "a panic after the body", "ErrAbortHandler",
	}
	tooLarge := []string{"a large body", "a large error"}
	onBoth(t, func(t *testing.T, v version) {
		for _, use := range []string{"idempotent", "track idempotent lock"} {
			s := newService(t, v, "logger track recovery", use, false)
			for way := range ways {
				row := request{http.MethodPost, "/orders/42", way}
				first, repeat := s.send(t, row, way), s.send(t, row, way)
				switch {
				case slices.Contains(unknown, way):
					assert.Equal(t, http.StatusInternalServerError, repeat.Status, way)
					assert.Contains(t, repeat.Body, `\"code\":\"lost\"`, way)
				case slices.Contains(tooLarge, way):
					assert.Equal(t, http.StatusGone, repeat.Status, way)
				default:
					assert.Equal(t, first.Status, repeat.Status, way)
					assert.Equal(t, first.Body, repeat.Body, way)
					assert.Equal(t, first.Trailer, repeat.Trailer, way)
					assert.Equal(t, first.Header["Hook"], repeat.Header["Hook"], way)
				}
				assert.Equal(t, repeat.Status, repeat.Logged[0].Status, way)
			}
		}
	})
}

package ginguard_test

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"html/template"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// stacks are orders of a router's middlewares. In each, "track" marks the position of Track.
var stacks = []string{
	manualOrder,
	"track recovery errors",
	"track gzip recovery errors-always",
	"track gzip-large recovery errors",
	"recovery track",
	"counter recovery track counter errors",
	"recovery track errors-always",
	"recovery errors track gzip",
	"recovery gzip error-logger track",
}

// uses are the combinations of our middlewares. All but Track stand after the stack.
var uses = []string{"track", "lock", "idempotent", "skip", "track idempotent lock"}

// answer is all that a client and gin's logger learn of one request.
type answer struct {
	Status          int
	Header, Trailer http.Header
	Body            string
	Broken          bool // The client could not read it to its end.
	Logged          logLine
}

type logLine struct {
	Status, Size                 int
	Method, Path, Client, Errors string
	Keys                         map[any]any
	User                         any
}

// service serves every way, behind gin's logger and a stack.
type service struct {
	server *httptest.Server
	logged chan logLine
}

func newService(t *testing.T, stack, use string, http2 bool) *service {
	ours := strings.Fields(use)
	if !slices.Contains(ours, "track") {
		stack = strings.Replace(stack, "track", "", 1)
	}
	s, router := &service{logged: make(chan logLine, 2)}, gin.New()
	router.SetHTMLTemplate(template.Must(template.New("page").Parse("<p>{{.paid}}</p>")))
	router.Use(gin.LoggerWithConfig(gin.LoggerConfig{Output: io.Discard, Formatter: s.log}))
	locks := newLocks(t)
	router.Use(chain(locks, stack)...)
	routes := router.Group("/", chain(locks, strings.Replace(use, "track", "", 1))...)
	chosenWay := func(c *gin.Context) { ways[c.GetHeader("Way")](c) }
	routes.Any("/ways/:id", chosenWay)
	router.POST("/unlocked", chosenWay)
	routes.Static("/static", "testdata")
	routes.POST("/forward/:id", func(c *gin.Context) {
		c.Request.URL.Path = "/unlocked"
		router.HandleContext(c)
	})
	router.HandleMethodNotAllowed = true
	s.server = serve(t, router, http2)
	return s
}

func (s *service) log(p gin.LogFormatterParams) string {
	ctx := p.Request.Context()
	s.logged <- logLine{
		Status: p.StatusCode, Size: p.BodySize, Method: p.Method, Path: p.Path, Client: p.ClientIP, Errors: p.ErrorMessage,
		Keys: maps.Clone(p.Keys), User: ctx.Value(userKey{}),
	}
	return ""
}

// request is one row of the comparison.
type request struct{ method, path, way string }

func requests() []request {
	all := []request{
		{"GET", "/ways/42", "Redirect"}, {"HEAD", "/ways/42", "File"}, {"HEAD", "/ways/42", "JSON"}, {"HEAD", "/ways/42", "a large body"},
		{"GET", "/static/receipt.txt", ""}, {"GET", "/static/missing", ""},
		{"POST", "/missing", ""}, {"PUT", "/forward/42", ""},
		{"POST", "/forward/42", "JSON"}, {"POST", "/forward/42", "Error"}, {"POST", "/forward/42", "File"},
	}
	for _, way := range slices.Sorted(maps.Keys(ways)) {
		all = append(all, request{"POST", "/ways/42", way})
	}
	return all
}

func (s *service) send(t *testing.T, row request, key string) answer {
	r, err := http.NewRequestWithContext(t.Context(), row.method, s.server.URL+row.path+"?callback=show", strings.NewReader(`{"cents":100}`))
	require.NoError(t, err)
	r.GetBody = nil // The client must not repeat a request whose connection has broken.
	r.Header = http.Header{"Way": {row.way}, "User": {"ann"}, "Idempotency-Key": {key}, "Accept-Encoding": {"gzip"}}
	got := answer{Broken: true}
	if response, err := s.server.Client().Transport.RoundTrip(r); err == nil {
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		response.Header.Del("Date")
		got = answer{Status: response.StatusCode, Header: response.Header, Trailer: response.Trailer, Body: readable(body), Broken: err != nil}
	}
	got.Logged = s.nextLogLine(t, row)
	if forwarded := row.method == http.MethodPost && strings.HasPrefix(row.path, "/forward"); forwarded {
		got.Logged = s.nextLogLine(t, row) // The request has passed the logger twice.
	}
	return got
}

func (s *service) nextLogLine(t *testing.T, row request) (line logLine) {
	select {
	case line = <-s.logged:
	case <-time.After(time.Minute):
		require.FailNow(t, "the request was not logged", "%v", row)
	}
	return line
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
	for protocol, http2 := range protocols {
		for _, stack := range stacks {
			t.Run(protocol+"/"+stack, func(t *testing.T) {
				plain, without := newService(t, stack, "", http2), map[request]answer{}
				for _, row := range requests() {
					without[row] = plain.send(t, row, "unused")
				}
				for _, use := range uses {
					guarded := newService(t, stack, use, http2)
					for _, row := range requests() {
						c := comparison{request: row, stack: stack, use: use, http2: http2, without: without}
						c.want, c.got = without[row], guarded.send(t, row, rand.Text())
						c.allowMeantDifference(t)
						assert.Equal(t, c.want, c.got, "%v with %s", row, use)
					}
				}
			})
		}
	}
}

func TestARepeatGetsTheFirstAnswerOrAFailure(t *testing.T) {
	// These handlers leave their answer to a middleware outside, or do not finish it.
	unknown := []string{
		"Error", "a public Error", "Error after Status", "Error after a header", "Error and Abort", "Error after a row", "500 after a row",
		"JSON that fails", "HTML that fails", "a reader that fails", "a body that is short", "a broken pipe", "ErrAbortHandler",
		"a panic", "a panic after Status", "a panic after a header", "a panic after the body",
	}
	tooLarge := []string{"a large body", "a large error", "DataFromReader"}
	// The middleware outside adds its answer to these, which a repeat does not get.
	answeredOutside := []string{"Error after Status 400"}
	for _, use := range []string{"idempotent", "track idempotent lock"} {
		s := newService(t, "track recovery errors", use, false)
		for way := range ways {
			row := request{http.MethodPost, "/ways/42", way}
			first, repeat := s.send(t, row, way), s.send(t, row, way)
			switch {
			case slices.Contains(unknown, way):
				assert.Equal(t, http.StatusInternalServerError, repeat.Status, way)
				assert.Contains(t, repeat.Body, `\"code\":\"lost\"`, way)
			case slices.Contains(tooLarge, way):
				assert.Equal(t, http.StatusGone, repeat.Status, way)
			case slices.Contains(answeredOutside, way):
				assert.Equal(t, http.StatusBadRequest, repeat.Status, way)
			default:
				assert.Equal(t, first.Status, repeat.Status, way)
				assert.Equal(t, first.Body, repeat.Body, way)
				assert.Equal(t, first.Trailer, repeat.Trailer, way)
			}
		}
	}
}

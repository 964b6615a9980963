package httpguard_test

import (
	"compress/gzip"
	"context"
	"crypto/rand"
	"encoding/json"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

const consumedMessage = "body was read before Idempotent"

func captureLog(t *testing.T) *strings.Builder {
	logged, before := new(strings.Builder), slog.Default()
	slog.SetDefault(slog.New(slog.NewTextHandler(logged, nil)))
	t.Cleanup(func() { slog.SetDefault(before) })
	return logged
}

func gzipped(t *testing.T, text string) string {
	var compressed strings.Builder
	w := gzip.NewWriter(&compressed)
	_, err := io.WriteString(w, text)
	require.NoError(t, err)
	require.NoError(t, w.Flush())
	require.NoError(t, w.Close())
	return compressed.String()
}

// earlierSteps are what middlewares do with a request before Idempotent sees it.
var earlierSteps = map[string]func(r *http.Request) error{
	"bind": func(r *http.Request) error { return json.NewDecoder(r.Body).Decode(new(any)) },
	"bind-exactly": func(r *http.Request) error {
		return json.NewDecoder(io.LimitReader(r.Body, r.ContentLength-1)).Decode(new(any))
	},
	"restore": func(r *http.Request) error {
		text, err := io.ReadAll(r.Body)
		r.Body = io.NopCloser(strings.NewReader(strings.ReplaceAll(string(text), " ", "")))
		return err
	},
	"close": func(r *http.Request) error {
		r.Body = io.NopCloser(closedBody{})
		return nil
	},
	"form":      func(r *http.Request) error { return r.ParseForm() },
	"multipart": func(r *http.Request) error { return r.ParseMultipartForm(1 << 20) },
	"stream": func(r *http.Request) error {
		parts, err := r.MultipartReader()
		if err == nil {
			_, err = parts.ReadForm(1 << 20)
		}
		return err
	},
	"gunzip": func(r *http.Request) (err error) {
		r.Body, err = gzip.NewReader(r.Body)
		return err
	},
	"leave": func(r *http.Request) error {
		ctx, cancel := context.WithCancel(r.Context())
		cancel()
		*r = *r.WithContext(ctx)
		r.Body = http.NoBody
		return nil
	},
	"length-in-header": func(r *http.Request) error {
		r.Header.Set("Content-Length", strconv.FormatInt(r.ContentLength, 10))
		r.ContentLength = -1
		return nil
	},
	"wrap":            func(r *http.Request) error { r.Body = io.NopCloser(r.Body); return nil },
	"delete-encoding": func(r *http.Request) error { r.Header.Del("Content-Encoding"); return nil },
	"unknown-length":  func(r *http.Request) error { r.ContentLength = -1; return nil },
}

// closedBody answers as the server's body does after Close.
type closedBody struct{}

func (closedBody) Read([]byte) (int, error) { return 0, http.ErrBodyReadAfterClose }

func TestOnlyABodyThatWasConsumedBeforeIdempotentIsRefused(t *testing.T) {
	const (
		amount    = `{"amount": 10}`
		emptyForm = "--b--\r\n"
		upload    = "--b\r\nContent-Disposition: form-data; name=f; filename=a\r\n\r\n10\r\n" + emptyForm
	)
	var (
		asJSON     = http.Header{"Content-Type": {"application/json"}}
		compressed = http.Header{"Content-Type": {"application/json"}, "Content-Encoding": {"gzip"}}
		asForm     = http.Header{"Content-Type": {"application/x-www-form-urlencoded; charset=utf-8"}}
		asUpload   = http.Header{"Content-Type": {"multipart/form-data; boundary=b"}}
	)
	for name, tc := range map[string]struct {
		header      http.Header
		body, steps string
		refused     bool
	}{
		"bound":                           {asJSON, amount, "bind", true},
		"bound but for its newline":       {asJSON, amount + "\n", "bind-exactly", true},
		"bound after a look at a form":    {asJSON, amount, "form bind", true},
		"bound in spite of its type":      {asForm, amount, "bind", true},
		"bound and closed":                {asJSON, amount, "bind close unknown-length", true},
		"decompressed and bound":          {compressed, gzipped(t, amount), "gunzip bind", true},
		"decompressed by echo, and bound": {compressed, gzipped(t, amount), "gunzip wrap length-in-header bind", true},
		"a streamed upload":               {asUpload, upload, "stream", true},

		"untouched":                        {asJSON, amount, "", false},
		"restored without its spaces":      {asJSON, amount, "restore", false},
		"empty":                            {asJSON, "", "", false},
		"empty and of unknown length":      {asJSON, "", "unknown-length", false},
		"restored after its client left":   {asJSON, amount, "leave", false},
		"closed after its client left":     {asJSON, amount, "leave close", false},
		"decompressed to nothing, by echo": {compressed, gzipped(t, ""), "gunzip wrap length-in-header", false},
		"only white space":                 {asJSON, " \n", "", false},
		"a form":                           {asForm, "amount=10", "form", false},
		"a form without fields":            {asForm, "&", "form", false},
		"an upload":                        {asUpload, upload, "multipart", false},
		"an upload without parts":          {asUpload, emptyForm, "multipart", false},
		"compressed":                       {compressed, gzipped(t, amount), "", false},
		"decompressed":                     {compressed, gzipped(t, amount), "gunzip delete-encoding", false},
		"a decompressed form":              {asForm, gzipped(t, "amount=10"), "gunzip form", false},
		"decompressed to nothing":          {compressed, gzipped(t, ""), "gunzip wrap", false},
		"decompressed to nothing, by gin":  {compressed, gzipped(t, ""), "gunzip delete-encoding", false},
	} {
		t.Run(name, func(t *testing.T) {
			var ran int
			logged, h := captureLog(t), stacked(inMemory(t), "idempotent", func(w http.ResponseWriter, r *http.Request) {
				ran++
				ok(w, r)
			})
			want, wantRuns, wantLines := http.StatusOK, 3, 0
			switch {
			case tc.refused:
				want, wantRuns, wantLines = http.StatusInternalServerError, 0, 1
			case strings.Contains(tc.steps, "close"):
				want, wantRuns = 499, 0
			}
			for range 3 {
				r := keyed(http.MethodPost, "/pay", tc.body)
				r.Header.Set("Idempotency-Key", rand.Text())
				maps.Copy(r.Header, tc.header)
				for step := range strings.FieldsSeq(tc.steps) {
					require.NoError(t, earlierSteps[step](r))
				}
				answers(t, h, r, want)
			}
			assert.Equal(t, wantRuns, ran)
			assert.Equal(t, wantLines, strings.Count(logged.String(), "\n"), logged)
			assert.Equal(t, wantLines, strings.Count(logged.String(), consumedMessage), logged)
		})
	}
}

func TestAConsumedBodyIsLoggedOnceForEachRouteEvenIfTheRouterWrapsItEachTime(t *testing.T) {
	logged, mux := captureLog(t), http.NewServeMux()
	once := httpguard.Idempotent(inMemory(t).Class("payment"), httpguard.Header("User"), time.Hour)
	bindFirst := func(w http.ResponseWriter, r *http.Request) {
		assert.NoError(t, earlierSteps["bind"](r))
		once(http.HandlerFunc(ok)).ServeHTTP(w, r)
	}
	mux.HandleFunc("/pay/{id}", bindFirst)
	mux.HandleFunc("/refund/{id}", bindFirst)
	for _, path := range []string{"/pay/1", "/pay/2", "/refund/1", "/refund/2"} {
		r := keyed(http.MethodPost, path, "{}")
		r.Header.Set("Idempotency-Key", path)
		w, _ := serve(mux, r)
		assert.Equal(t, http.StatusInternalServerError, w.Code)
		assert.Equal(t, "invalid", problemIn(t, w).Code)
	}
	assert.Equal(t, 2, strings.Count(logged.String(), consumedMessage))
	assert.Contains(t, logged.String(), "class=payment route=/pay/{id} ")
	assert.Contains(t, logged.String(), "class=payment route=/refund/{id} ")
}

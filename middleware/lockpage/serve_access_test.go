package lockpage_test

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

func TestOnlyAConnectionThatMayBeABrowsersOwnOpensThePage(t *testing.T) {
	for name, tc := range map[string]struct {
		protocol, connection, header string
		tls                          *tls.ConnectionState
		want                         int
	}{
		"a browser":               {protocol: "HTTP/1.1", connection: "keep-alive", want: http.StatusOK},
		"in capitals":             {protocol: "HTTP/1.1", connection: "Keep-Alive", want: http.StatusOK},
		"a browser with TLS":      {protocol: "HTTP/2.0", tls: &tls.ConnectionState{}, want: http.StatusOK},
		"nginx":                   {protocol: "HTTP/1.0", connection: "close", want: http.StatusForbidden},
		"nginx with HTTP/1.1":     {protocol: "HTTP/1.1", connection: "close", want: http.StatusForbidden},
		"HAProxy":                 {protocol: "HTTP/1.1", want: http.StatusForbidden},
		"HAProxy with HTTP/1.0":   {protocol: "HTTP/1.0", connection: "keep-alive", want: http.StatusForbidden},
		"HTTP/2 without TLS":      {protocol: "HTTP/2.0", want: http.StatusForbidden},
		"a proxy with Via":        {protocol: "HTTP/1.1", connection: "keep-alive", header: "Via", want: http.StatusForbidden},
		"a proxy with X-Real-IP":  {protocol: "HTTP/1.1", connection: "keep-alive", header: "X-Real-IP", want: http.StatusForbidden},
		"a proxy with its scheme": {protocol: "HTTP/2.0", tls: &tls.ConnectionState{}, header: "X-Forwarded-Proto", want: http.StatusForbidden},
	} {
		t.Run(name, func(t *testing.T) {
			w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost/", http.NoBody)
			r.RemoteAddr, r.TLS = "127.0.0.1:1", tc.tls
			r.ProtoMajor, r.ProtoMinor, _ = http.ParseHTTPVersion(tc.protocol)
			r.Header.Set("Connection", tc.connection)
			if tc.header != "" {
				r.Header.Set(tc.header, "any")
			}
			lockpage.New().ServeHTTP(w, r)
			assert.Equal(t, tc.want, w.Code)
			if tc.want == http.StatusForbidden {
				assert.Contains(t, w.Body.String(), `must send the header "Connection: keep-alive". lockpage.Allow lets others in.`)
			}
		})
	}
}

func TestAReverseProxyThatAddsNoHeaderDoesNotOpenThePage(t *testing.T) {
	page := httptest.NewServer(lockpage.New())
	defer page.Close()
	upstream, err := url.Parse(page.URL)
	require.NoError(t, err)
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(upstream) }})
	defer proxy.Close()

	for server, want := range map[*httptest.Server]int{page: http.StatusOK, proxy: http.StatusForbidden} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL, http.NoBody)
		require.NoError(t, err)
		r.Header.Set("Connection", "keep-alive")
		resp, err := server.Client().Do(r)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		assert.Equal(t, want, resp.StatusCode)
	}
}

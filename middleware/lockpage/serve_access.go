package lockpage

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// This file decides who may see the page.

const notAllowed = "This page answers only requests from its own machine, without a proxy. A client other than a browser must " +
	`send the header "Connection: keep-alive". lockpage.Allow lets others in.`

// foreign reports whether a page of another site makes the request. Following a link is fine.
func foreign(r *http.Request) bool {
	h := r.Header
	return h.Get("Sec-Fetch-Site") == "cross-site" && (h.Get("Sec-Fetch-Mode") != "navigate" || h.Get("Sec-Fetch-Dest") != "document")
}

// local reports whether a request is from this machine. The name of the host is checked too:
// a page elsewhere may have a name that leads here.
func local(r *http.Request) bool {
	if namesProxy(r.Header) || !mayBeDirect(r) {
		return false
	}
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	return err == nil && from.Addr().Unmap().IsLoopback() && loopback(r.Host)
}

var proxyHeaders = []string{"Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-Ip"}

func namesProxy(h http.Header) bool {
	return slices.ContainsFunc(proxyHeaders, func(name string) bool { return h.Get(name) != "" })
}

// mayBeDirect reports whether the connection may be a browser's own. Browsers send "Connection: keep-alive", or use
// HTTP/2 with TLS. A proxy must not pass that header on, and by default nginx and HAProxy show themselves in no other way.
//
// Source: RFC 9110, section 7.6.1, https://www.rfc-editor.org/rfc/rfc9110#section-7.6.1
func mayBeDirect(r *http.Request) bool {
	if r.ProtoMajor > 1 {
		return r.TLS != nil
	}
	// Over HTTP/1.0 a proxy sends the header itself, to keep its connection.
	return r.ProtoAtLeast(1, 1) && strings.EqualFold(r.Header.Get("Connection"), "keep-alive")
}

func loopback(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.TrimSuffix(strings.ToLower(strings.Trim(host, "[]")), ".")
	addr, err := netip.ParseAddr(host)
	return err == nil && addr.Unmap().IsLoopback() || host == "localhost" || strings.HasSuffix(host, ".localhost")
}

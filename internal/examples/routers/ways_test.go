package routers_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing/fstest"
	"time"
)

var largeBody = strings.Repeat("one row of an export\n", 10000) // This is more than httpguard buffers.

var files = fstest.MapFS{"receipt.txt": {Data: []byte(strings.Repeat("paid\n", 500)), ModTime: time.Unix(1e9, 0)}}

// answering returns a handler that chooses status, unless that is 0, and writes the parts of a text.
func answering(status int, parts ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain")
		if status != 0 {
			w.WriteHeader(status)
		}
		for _, part := range parts {
			io.WriteString(w, part)
		}
	}
}

func flush(w http.ResponseWriter, _ *http.Request) { http.NewResponseController(w).Flush() }

func setting(name, value string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.Header().Set(name, value) }
}

func panicking(with error) http.HandlerFunc {
	return func(http.ResponseWriter, *http.Request) { panic(with) }
}

func steps(handlers ...http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		for _, h := range handlers {
			h(w, r)
		}
	}
}

func serveReceipt(w http.ResponseWriter, r *http.Request) {
	http.ServeFileFS(w, r, files, "receipt.txt")
}

// ways are the ways in which a plain handler can answer, fail and abort. The request is a POST of the form cents=100.
var ways = map[string]http.HandlerFunc{
	"silence":         func(http.ResponseWriter, *http.Request) {},
	"a status":        answering(201),
	"204":             answering(204),
	"a body with 204": answering(204, "paid"),
	"304":             answering(304),
	"a body":          answering(0, "pa", "id"),
	"an empty body":   answering(200, ""),
	"a large body":    answering(200, largeBody),
	"many parts":      answering(0, strings.SplitAfter(largeBody, "\n")...),
	"a large error":   answering(422, largeBody),
	"500":             answering(500, "failed"),
	"two answers":     steps(answering(400, "one"), answering(422, "two")),
	"JSON": func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"order":%q,"cents":%q}`, r.PathValue("id"), r.FormValue("cents"))
	},
	"a body without a type": func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "<html>paid</html>") },
	"the request's body":    func(w http.ResponseWriter, r *http.Request) { answering(200)(w, r); io.Copy(w, r.Body) },
	"the pattern":           func(w http.ResponseWriter, r *http.Request) { answering(200, r.Pattern)(w, r) },

	"Error": func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "card declined", http.StatusPaymentRequired)
	},
	"NotFound":       http.NotFound,
	"Redirect":       http.RedirectHandler("/receipt", http.StatusFound).ServeHTTP,
	"a file":         serveReceipt,
	"a range":        func(w http.ResponseWriter, r *http.Request) { r.Header.Set("Range", "bytes=2-8"); serveReceipt(w, r) },
	"a missing file": func(w http.ResponseWriter, r *http.Request) { http.ServeFileFS(w, r, files, "missing") },

	"a cookie":                  steps(setting("Set-Cookie", "cart=7"), answering(204)),
	"a known length":            steps(setting("Content-Length", "4"), answering(200, "pa", "id")),
	"a header after the status": steps(answering(201), setting("Late", "yes")),
	"a header after the body":   steps(answering(0, "paid"), setting("Late", "yes")),
	"a trailer":                 steps(setting("Trailer", "Sum"), answering(200, "paid"), setting("Sum", "100")),
	"early hints":               steps(answering(103), answering(201, "paid")),
	"Flush":                     steps(answering(0, "row 1\n"), flush, answering(0, "row 2\n")),
	"Flush at the end":          steps(answering(0, "row 1\nrow 2\n"), flush),
	"a deadline for writing": func(w http.ResponseWriter, r *http.Request) {
		answering(200, fmt.Sprint(http.NewResponseController(w).SetWriteDeadline(time.Now().Add(time.Minute))))(w, r)
	},

	"no hijacking": answering(501, "no hijacking"),
	"Hijack": func(w http.ResponseWriter, r *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			answering(501, "no hijacking")(w, r)
			return
		}
		defer conn.Close()
		io.WriteString(conn, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 3\r\n\r\nraw")
	},

	"a panic":                panicking(io.ErrNoProgress),
	"a panic after a header": steps(setting("Location", "/receipt"), panicking(io.ErrNoProgress)),
	"a panic after the body": steps(answering(200, "half"), panicking(io.ErrNoProgress)),
	"ErrAbortHandler":        steps(answering(200, "half"), panicking(http.ErrAbortHandler)),
}

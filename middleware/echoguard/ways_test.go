package echoguard_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing/iotest"
)

const receipt = "testdata/receipt.txt"

var (
	paid  = map[string]string{"paid": "<€>"}
	large = numberedRows(20000) // This is more than httpguard buffers.
)

func numberedRows(n int) string {
	var rows strings.Builder
	for i := range n {
		fmt.Fprintln(&rows, "row", i)
	}
	return rows.String()
}

func failingAfter(text string) io.Reader {
	return io.MultiReader(strings.NewReader(text), iotest.ErrReader(errDeclined))
}

type payment struct {
	Cents int `form:"cents"`
}

func write(c echoContext, text string) error {
	_, err := io.WriteString(c.writer(), text)
	return err
}

func flush(c echoContext) error { return http.NewResponseController(c.writer()).Flush() }

func setHeader(c echoContext, name, value string) { c.writer().Header().Set(name, value) }

func refuseHijacking(c echoContext) error { return c.String(http.StatusNotImplemented, "no hijacking") }

// ways are the ways in which a handler of echo can answer and fail. The request is a POST of the form cents=100.
var ways = map[string]handler{
	"JSON":       func(c echoContext) error { return c.JSON(200, paid) },
	"JSONPretty": func(c echoContext) error { return c.JSONPretty(201, paid, " ") },
	"JSONP":      func(c echoContext) error { return c.JSONP(200, "show", paid) },
	"XML":        func(c echoContext) error { return c.XML(200, payment{100}) },
	"HTML":       func(c echoContext) error { return c.HTML(200, "<p>paid</p>") },
	"Render":     func(c echoContext) error { return c.Render(200, "page", paid) },
	"String":     func(c echoContext) error { return c.String(202, "order "+c.Param("id")) },
	"Blob":       func(c echoContext) error { return c.Blob(200, "text/csv", []byte("a,b\n")) },
	"Stream":     func(c echoContext) error { return c.Stream(200, "text/plain", strings.NewReader("row")) },

	"an empty string": func(c echoContext) error { return c.String(200, "") },
	"a large body":    func(c echoContext) error { return c.String(200, large) },
	"a large error":   func(c echoContext) error { return c.String(422, large) },
	"JSON with 500":   func(c echoContext) error { return c.JSON(500, paid) },
	"two answers":     func(c echoContext) error { c.JSON(400, paid); return c.JSON(422, paid) },

	"File":              func(c echoContext) error { return c.File(receipt) },
	"Attachment":        func(c echoContext) error { return c.Attachment(receipt, "order 42.txt") },
	"a missing file":    func(c echoContext) error { return c.File("testdata/missing") },
	"a range of a file": func(c echoContext) error { c.Request().Header.Set("Range", "bytes=2-8"); return c.File(receipt) },
	"Redirect":          func(c echoContext) error { return c.Redirect(302, "/receipt") },
	"Redirect with 307": func(c echoContext) error { return c.Redirect(307, "/receipt") },
	"http.Error":        func(c echoContext) error { http.Error(c.writer(), "no", http.StatusTeapot); return nil },

	"silence":                  func(echoContext) error { return nil },
	"NoContent":                func(c echoContext) error { return c.NoContent(201) },
	"NoContent with 204":       func(c echoContext) error { return c.NoContent(204) },
	"NoContent with 404":       func(c echoContext) error { return c.NoContent(404) },
	"the field Status":         func(c echoContext) error { *c.response().status = 201; return nil },
	"the field Status, a body": func(c echoContext) error { *c.response().status = 201; return write(c, "paid") },
	"a header after the body":  func(c echoContext) error { defer setHeader(c, "Late", "yes"); return c.JSON(200, paid) },
	"Write":                    func(c echoContext) error { return write(c, "<html>paid</html>") },
	"SetCookie": func(c echoContext) error {
		c.SetCookie(&http.Cookie{Name: "cart", Value: "7"})
		return c.NoContent(204)
	},
	"early hints": func(c echoContext) error {
		c.response().beneath.WriteHeader(http.StatusEarlyHints)
		return c.JSON(201, paid)
	},
	"a trailer": func(c echoContext) error {
		setHeader(c, "Trailer", "Sum")
		defer setHeader(c, "Sum", "100")
		return c.String(200, "paid")
	},
	"the state of the Response": func(c echoContext) error {
		r := c.response()
		return c.String(409, fmt.Sprint(*r.status, r.size, r.committed))
	},
	"a hook": func(c echoContext) error {
		c.response().before(func() { setHeader(c, "Hook", "ran") })
		return c.JSON(200, paid)
	},

	"Flush":            func(c echoContext) error { write(c, "row 1\n"); flush(c); return write(c, "row 2\n") },
	"Flush at the end": func(c echoContext) error { write(c, "row 1\nrow 2\n"); return flush(c) },
	"no hijacking":     refuseHijacking,
	"Hijack": func(c echoContext) error {
		conn, _, err := http.NewResponseController(c.writer()).Hijack()
		if err != nil {
			return refuseHijacking(c)
		}
		defer conn.Close()
		_, err = io.WriteString(conn, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 3\r\n\r\nraw")
		return err
	},

	"FormValue": func(c echoContext) error { return c.String(200, c.FormValue("cents")) },
	"Bind": func(c echoContext) error {
		var p payment
		if err := c.Bind(&p); err != nil {
			return err
		}
		return c.JSON(200, p)
	},
	"a changed request": func(c echoContext) error {
		c.SetRequest(c.Request().WithContext(context.WithValue(c.Request().Context(), userKey{}, "ann")))
		return c.String(200, "pattern "+c.Request().Pattern)
	},

	"an error":                  func(echoContext) error { return errDeclined },
	"an HTTPError":              func(c echoContext) error { return c.httpError(422) },
	"an error to translate":     func(echoContext) error { return errNoOrder },
	"an error after a header":   func(c echoContext) error { setHeader(c, "Retry-After", "1"); return c.httpError(429) },
	"an error after the field":  func(c echoContext) error { *c.response().status = 201; return errDeclined },
	"an error and its answer":   func(c echoContext) error { c.JSON(422, paid); return errDeclined },
	"an error after the answer": func(c echoContext) error { c.JSON(200, paid); return errDeclined },
	"an error after a row":      func(c echoContext) error { write(c, "row"); return errDeclined },
	"an error that is answered": func(c echoContext) error { c.answer(errDeclined); return nil },
	"an error after a hook": func(c echoContext) error {
		r := c.response()
		r.before(func() { setHeader(c, "Hook", fmt.Sprint(*r.status)) })
		return errDeclined
	},
	"Bind that fails": func(c echoContext) error {
		return c.Bind(new(struct {
			Cents chan int `form:"cents"`
		}))
	},
	"JSON that fails":     func(c echoContext) error { return c.JSON(201, make(chan int)) },
	"Render that fails":   func(c echoContext) error { return c.Render(200, "missing", paid) },
	"a stream that fails": func(c echoContext) error { return c.Stream(200, "text/plain", failingAfter("row")) },

	"a panic":                func(echoContext) error { panic("a bug") },
	"a panic after a header": func(c echoContext) error { setHeader(c, "Location", "/receipt"); panic("a bug") },
	"a panic after the body": func(c echoContext) error { c.JSON(200, paid); panic("a bug") },
	"ErrAbortHandler":        func(c echoContext) error { c.String(200, "half"); panic(http.ErrAbortHandler) },
}

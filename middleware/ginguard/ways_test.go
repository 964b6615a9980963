package ginguard_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing/iotest"

	"github.com/gin-gonic/gin"
	"github.com/gin-gonic/gin/testdata/protoexample"
)

const receipt = "testdata/receipt.txt"

var (
	paid  = gin.H{"paid": "<€>"}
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
	Cents int    `json:"cents"`
	Card  string `binding:"required" json:"card"`
}

type userKey struct{}

func refuseHijacking(c *gin.Context) { c.String(http.StatusNotImplemented, "no hijacking") }

// ways are the ways in which a handler of gin can answer, fail and abort. The request is a POST of {"cents":100}.
var ways = map[string]gin.HandlerFunc{
	"JSON":         func(c *gin.Context) { c.JSON(200, paid) },
	"IndentedJSON": func(c *gin.Context) { c.IndentedJSON(201, paid) },
	"SecureJSON":   func(c *gin.Context) { c.SecureJSON(200, []int{1}) },
	"JSONP":        func(c *gin.Context) { c.JSONP(200, paid) },
	"AsciiJSON":    func(c *gin.Context) { c.AsciiJSON(200, paid) },
	"PureJSON":     func(c *gin.Context) { c.PureJSON(200, paid) },
	"XML":          func(c *gin.Context) { c.XML(200, paid) },
	"YAML":         func(c *gin.Context) { c.YAML(200, paid) },
	"TOML":         func(c *gin.Context) { c.TOML(200, paid) },
	"BSON":         func(c *gin.Context) { c.BSON(200, paid) },
	"ProtoBuf":     func(c *gin.Context) { c.ProtoBuf(200, &protoexample.Test{Label: new("paid")}) },
	"HTML":         func(c *gin.Context) { c.HTML(200, "page", paid) },
	"String":       func(c *gin.Context) { c.String(202, "order %s", c.Param("id")) },
	"Negotiate":    func(c *gin.Context) { c.Negotiate(200, gin.Negotiate{Offered: []string{gin.MIMEJSON}, Data: paid}) },
	"Data":         func(c *gin.Context) { c.Data(200, "text/csv", []byte("a,b\n")) },

	"an empty string":       func(c *gin.Context) { c.String(200, "") },
	"an empty error string": func(c *gin.Context) { c.String(404, "") },
	"a large body":          func(c *gin.Context) { c.String(200, large) },
	"a large error":         func(c *gin.Context) { c.String(422, large) },
	"JSON with 204":         func(c *gin.Context) { c.JSON(204, paid) },
	"JSON with 304":         func(c *gin.Context) { c.JSON(304, paid) },
	"JSON with 500":         func(c *gin.Context) { c.JSON(500, paid) },
	"two answers":           func(c *gin.Context) { c.JSON(400, paid); c.JSON(422, paid) },

	"DataFromReader": func(c *gin.Context) {
		c.DataFromReader(200, int64(len(large)), "text/plain", strings.NewReader(large), map[string]string{"Receipt": "7"})
	},
	"DataFromReader without a length": func(c *gin.Context) { c.DataFromReader(200, -1, "text/plain", strings.NewReader("row"), nil) },
	"File":                            func(c *gin.Context) { c.File(receipt) },
	"FileAttachment":                  func(c *gin.Context) { c.FileAttachment(receipt, "order 42.txt") },
	"FileFromFS":                      func(c *gin.Context) { c.FileFromFS("receipt.txt", http.Dir("testdata")) },
	"a missing file":                  func(c *gin.Context) { c.File("testdata/missing") },
	"a range of a file":               func(c *gin.Context) { c.Request.Header.Set("Range", "bytes=2-8"); c.File(receipt) },
	"Redirect":                        func(c *gin.Context) { c.Redirect(302, "/receipt") },
	"Redirect with 307":               func(c *gin.Context) { c.Redirect(307, "/receipt") },
	"WrapF":                           gin.WrapF(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "no", http.StatusTeapot) }),

	"silence":                 func(*gin.Context) {},
	"Status":                  func(c *gin.Context) { c.Status(201) },
	"Status with 204":         func(c *gin.Context) { c.Status(204) },
	"Status with 404":         func(c *gin.Context) { c.Status(404) },
	"Status twice":            func(c *gin.Context) { c.Status(404); c.Status(202) },
	"a header after Status":   func(c *gin.Context) { c.Status(201); c.Header("Location", "/receipt") },
	"a header after the body": func(c *gin.Context) { c.JSON(200, paid); c.Header("Late", "yes") },
	"a body after 204":        func(c *gin.Context) { c.Status(204); c.Writer.WriteString("paid") },
	"Write":                   func(c *gin.Context) { c.Writer.Write([]byte("<html>paid</html>")) },
	"WriteHeaderNow":          func(c *gin.Context) { c.Writer.WriteHeaderNow(); c.Header("Late", "yes") },
	"SetCookie":               func(c *gin.Context) { c.SetCookie("cart", "7", 60, "/", "", true, true); c.Status(204) },
	"a trailer": func(c *gin.Context) {
		c.Header("Trailer", "Sum")
		c.String(200, "paid")
		c.Header("Sum", "100")
	},
	"the writer's state": func(c *gin.Context) {
		before := fmt.Sprint(c.Writer.Status(), c.Writer.Size(), c.Writer.Written(), c.Writer.Pusher() != nil)
		c.String(409, before)
		c.Set("after", fmt.Sprint(c.Writer.Status(), c.Writer.Size(), c.Writer.Written()))
	},

	"Flush": func(c *gin.Context) {
		c.Writer.WriteString("row 1\n")
		c.Writer.Flush()
		c.Writer.WriteString("row 2\n")
	},
	"Flush at the end": func(c *gin.Context) { c.Writer.WriteString("row 1\nrow 2\n"); c.Writer.Flush() },
	"SSEvent":          func(c *gin.Context) { c.SSEvent("paid", 1) },
	"Stream": func(c *gin.Context) {
		rows := 0
		c.Stream(func(w io.Writer) bool { rows++; fmt.Fprintln(w, "row", rows); return rows < 2 })
	},
	"no hijacking": refuseHijacking,
	"Hijack": func(c *gin.Context) {
		c.Status(http.StatusSwitchingProtocols)
		conn, _, err := c.Writer.Hijack()
		if err != nil {
			refuseHijacking(c)
			return
		}
		defer conn.Close()
		io.WriteString(conn, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 3\r\n\r\nraw")
	},

	"Hijack after the body": func(c *gin.Context) {
		c.String(200, numberedRows(1000)) // gzip does not hold back this much.
		_, _, err := c.Writer.Hijack()
		c.Set("refused", err != nil)
	},

	"GetRawData": func(c *gin.Context) { body, _ := c.GetRawData(); c.Data(200, gin.MIMEJSON, body) },
	"Set":        func(c *gin.Context) { c.Set("user", "ann"); c.Status(204) },
	"a changed request": func(c *gin.Context) {
		c.Request = c.Request.WithContext(context.WithValue(c.Request.Context(), userKey{}, "ann"))
		c.Request.RemoteAddr = "192.0.2.7:1"
		c.String(200, "pattern %q", c.Request.Pattern)
	},

	"Error":                   func(c *gin.Context) { c.Error(errDeclined) },
	"a public Error":          func(c *gin.Context) { c.Error(errDeclined).SetType(gin.ErrorTypePublic).SetMeta("card") },
	"Error after Status":      func(c *gin.Context) { c.Status(201); c.Error(errDeclined) },
	"Error after Status 400":  func(c *gin.Context) { c.Status(400); c.Error(errDeclined) },
	"Error after a header":    func(c *gin.Context) { c.Header("Retry-After", "1"); c.Error(errDeclined) },
	"Error and its answer":    func(c *gin.Context) { c.Error(errDeclined); c.JSON(422, paid) },
	"Error after the answer":  func(c *gin.Context) { c.JSON(200, paid); c.Error(errDeclined) },
	"Error after a row":       func(c *gin.Context) { c.Writer.WriteString("row"); c.Error(errDeclined) },
	"500 after a row":         func(c *gin.Context) { c.String(200, "row"); c.AbortWithStatus(500) },
	"Error and Abort":         func(c *gin.Context) { c.Error(errDeclined); c.Abort() },
	"Abort":                   func(c *gin.Context) { c.Abort() },
	"AbortWithStatus":         func(c *gin.Context) { c.AbortWithStatus(401) },
	"AbortWithStatusJSON":     func(c *gin.Context) { c.AbortWithStatusJSON(403, paid) },
	"AbortWithStatusPureJSON": func(c *gin.Context) { c.AbortWithStatusPureJSON(403, paid) },
	"AbortWithError":          func(c *gin.Context) { c.AbortWithError(500, errDeclined) },
	"BasicAuth":               gin.BasicAuth(gin.Accounts{"ann": "secret"}),
	"Bind":                    func(c *gin.Context) { c.BindJSON(new(payment)) },
	"Bind and an answer":      func(c *gin.Context) { c.JSON(422, gin.H{"error": c.BindJSON(new(payment)).Error()}) },
	"ShouldBind":              func(c *gin.Context) { c.JSON(400, gin.H{"error": c.ShouldBindJSON(new(payment)).Error()}) },
	"no acceptable format":    func(c *gin.Context) { c.Negotiate(200, gin.Negotiate{Offered: []string{"image/png"}}) },
	"JSON that fails":         func(c *gin.Context) { c.JSON(200, make(chan int)) },
	"HTML that fails":         func(c *gin.Context) { c.HTML(200, "page", 42) },
	"a reader that fails":     func(c *gin.Context) { c.DataFromReader(200, -1, "text/plain", failingAfter("row"), nil) },
	"a body that is short":    func(c *gin.Context) { c.DataFromReader(200, 9, "text/plain", failingAfter("row"), nil) },

	"a panic":                func(*gin.Context) { panic("a bug") },
	"a panic after Status":   func(c *gin.Context) { c.Status(201); panic("a bug") },
	"a panic after a header": func(c *gin.Context) { c.Header("Location", "/receipt"); panic("a bug") },
	"a panic after the body": func(c *gin.Context) { c.JSON(200, paid); panic("a bug") },
	"a broken pipe":          func(*gin.Context) { panic(errors.Join(syscall.EPIPE)) },
	"ErrAbortHandler":        func(c *gin.Context) { c.String(200, "half"); panic(http.ErrAbortHandler) },
}

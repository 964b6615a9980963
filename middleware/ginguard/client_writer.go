package ginguard

import (
	"net/http"

	"github.com/gin-gonic/gin"

	"github.com/holdfast-go/holdfast/internal/httpadapter"
)

// clientWriter passes what httpguard sends to the writer that the middleware found.
type clientWriter struct {
	gin.ResponseWriter
	exchange *exchange
}

var _ httpadapter.Writer = (*clientWriter)(nil)

func (w *clientWriter) AdapterNotes() *httpadapter.Notes { return &w.exchange.notes }
func (w *clientWriter) Unwrap() http.ResponseWriter      { return w.ResponseWriter }

// WriteHeader begins the handlers' response in the way that they did, because the writers outside depend on it.
// gzip, for example, changes the header in Write but not in WriteHeaderNow. If the handlers have only chosen
// a status, the middlewares outside can still change that.
func (w *clientWriter) WriteHeader(status int) {
	x := w.exchange
	if x.notes.Replaced {
		w.ResponseWriter.WriteHeader(status)
		return
	}
	if !x.handler.inherits(status) {
		w.ResponseWriter.WriteHeader(status)
	}
	switch x.handler.opening {
	case byHeader:
		w.WriteHeaderNow()
	case byWrite:
		if noWriteFollows := x.returned && x.handler.size == 0; noWriteFollows {
			_, _ = w.Write(nil) // The client may be gone.
		}
	}
}

// closedWriter drops what the middlewares outside write after httpguard has answered in the handlers' place. One that
// answers for c.Errors would otherwise add a second body.
type closedWriter struct{ gin.ResponseWriter }

func (closedWriter) WriteHeader(int)                   {}
func (closedWriter) Write(p []byte) (int, error)       { return len(p), nil }
func (closedWriter) WriteString(s string) (int, error) { return len(s), nil }
func (closedWriter) Written() bool                     { return true }
func (w closedWriter) Unwrap() http.ResponseWriter     { return w.ResponseWriter }

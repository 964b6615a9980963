package adapter

import (
	"cmp"
	"net/http"

	"github.com/holdfast-go/holdfast/internal/httpadapter"
)

// clientWriter passes what httpguard sends to the writer that the middleware found.
type clientWriter struct {
	exchange *exchange
	outside  http.ResponseWriter

	status int   // It is 0 until the response begins.
	size   int64 // It counts the bytes of the body.
}

var _ httpadapter.Writer = (*clientWriter)(nil)

func (w *clientWriter) AdapterNotes() *httpadapter.Notes { return &w.exchange.notes }
func (w *clientWriter) Header() http.Header              { return w.exchange.header }
func (w *clientWriter) Unwrap() http.ResponseWriter      { return w.outside }

func (w *clientWriter) begun() bool { return w.status != 0 }

func (w *clientWriter) WriteHeader(status int) {
	x := w.exchange
	if informational(status) { // Most versions of echo's Response would take it for the final status.
		x.beneath.WriteHeader(status)
		return
	}
	w.status = cmp.Or(w.status, status)
	w.outside.WriteHeader(status)
	// httpguard does not pass an empty write on, but Gzip compresses only if it sees one.
	if x.returned && x.handler.wroteEmptyBody() && !x.notes.Replaced {
		_, _ = w.Write(nil) // The client may be gone.
	}
}

func (w *clientWriter) Write(p []byte) (int, error) {
	w.status = cmp.Or(w.status, http.StatusOK)
	n, err := w.outside.Write(p)
	w.size += int64(n)
	return n, err
}

func (w *clientWriter) FlushError() error {
	w.status = cmp.Or(w.status, http.StatusOK)
	return http.NewResponseController(w.outside).Flush()
}

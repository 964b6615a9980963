package adapter

import (
	"cmp"
	"net/http"
)

// closeResponse drops what is written through the Context from now on. The client's answer is settled, but an error
// is still on its way to the error handler, which may not check whether the response is committed.
func (x *exchange) closeResponse() {
	closed := x.echo.NewResponse(muted{x.header})
	*closed.Status, *closed.Size, *closed.Committed = cmp.Or(x.client.status, http.StatusOK), x.client.size, true
	x.echo.SetWriter(closed.Self)
	if x == x.outermost && x.wrappedOutside() {
		x.muteOnceSent()
		x.outer.Self.After(x.muteOnceSent)
	}
}

// muteOnceSent closes the router's own Response too, because BodyDump and a Gzip that does not compress put that back
// into the Context. Such a wrapper may still hold the answer, so this waits until all of it has passed unchanged.
func (x *exchange) muteOnceSent() {
	complete := *x.outer.Committed && *x.outer.Size == x.client.size
	if complete && x.header.Get("Content-Encoding") == "" {
		*x.outer.Writer = muted{x.header}
	}
}

// muted is a writer that drops everything.
type muted struct{ header http.Header }

func (w muted) Header() http.Header       { return w.header }
func (muted) WriteHeader(int)             {}
func (muted) Write(p []byte) (int, error) { return len(p), nil }
func (muted) Flush()                      {}

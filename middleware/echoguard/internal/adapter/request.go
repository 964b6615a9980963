package adapter

import (
	"context"
	"net/http"

	"github.com/holdfast-go/holdfast/internal/httpadapter"
)

// restoreRequest runs before httpguard sends the response, because the hooks outside must not find the cancelled
// context of the lock. given is the request that the handlers got.
func (x *exchange) restoreRequest(given *http.Request) {
	left := x.echo.Request()
	if left.Context().Err() != nil && x.ctx.Err() == nil {
		x.ended = left.Context()
	}
	x.echo.SetRequest(left.WithContext(httpadapter.ContextAfter(x.original.Context(), x.ctx, left.Context())))

	// echo's logger reads these from the request that it has passed in.
	if given.Form != nil {
		x.original.Form, x.original.PostForm = given.Form, given.PostForm
	}
	if rewritten := given.URL != x.original.URL; rewritten {
		x.original.URL = given.URL
	}
}

// takeRequestBack runs after httpguard has sent the response.
func (x *exchange) takeRequestBack() {
	if form := x.request.MultipartForm; form != nil { // The server removes the files of the request that it has made.
		x.original.MultipartForm = form
	}
	if x.ended != nil {
		r := x.echo.Request()
		x.echo.SetRequest(r.WithContext(&endedInside{Context: x.ended, values: r.Context()}))
	}
}

// endedInside is a context that a middleware inside has ended, such as echo's ContextTimeout. An error handler may
// ask it whether the time was up.
type endedInside struct {
	context.Context
	values context.Context
}

func (c *endedInside) Value(key any) any { return c.values.Value(key) }

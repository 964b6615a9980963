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
	ctx := httpadapter.ContextAfter(x.original.Context(), x.ctx, left.Context())
	if endedByHandlers := left.Context().Err() != nil && x.ctx.Err() == nil; endedByHandlers {
		ctx = &endedInside{Context: left.Context(), values: ctx}
	}
	x.echo.SetRequest(left.WithContext(ctx))
	if given.Form != nil { // echo's logger reads it from the request that it has passed in.
		x.original.Form, x.original.PostForm = given.Form, given.PostForm
	}
}

// endedInside is a context that a middleware inside has ended, such as echo's ContextTimeout. An error handler may
// ask it whether the time was up.
type endedInside struct {
	context.Context
	values context.Context
}

func (c *endedInside) Value(key any) any { return c.values.Value(key) }

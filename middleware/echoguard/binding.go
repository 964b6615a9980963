package echoguard

import (
	"errors"
	"net/http"

	"github.com/labstack/echo/v5"

	"github.com/holdfast-go/holdfast/middleware/echoguard/internal/adapter"
)

// binding is the adapter.Context of echo 5.
type binding struct {
	*echo.Context
	next echo.HandlerFunc
}

func bind(serve func(adapter.Context) error) echo.MiddlewareFunc {
	return func(next echo.HandlerFunc) echo.HandlerFunc {
		return func(c *echo.Context) error { return serve(binding{c, next}) }
	}
}

func (c binding) Writer() http.ResponseWriter     { return c.Response() }
func (c binding) SetWriter(w http.ResponseWriter) { c.SetResponse(w) }
func (c binding) Next() error                     { return c.next(c.Context) }
func (binding) NotFound() error                   { return echo.ErrNotFound }

func (binding) ExceedsBodyLimit(err error) bool {
	return errors.Is(err, echo.ErrStatusRequestEntityTooLarge)
}

func (c binding) Unrouted() bool {
	route := c.RouteInfo()
	return route.Method == echo.RouteNotFound || route.Name == echo.NotFoundRouteName || route.Name == echo.MethodNotAllowedRouteName
}

func (c binding) Error(err error) {
	if router := c.Echo(); router != nil { // A test can make a Context without one.
		router.HTTPErrorHandler(c.Context, err)
	}
}

func (c binding) CopyParams(r *http.Request) {
	for _, param := range c.PathValues() {
		r.SetPathValue(param.Name, c.Param(param.Name))
	}
}

func (c binding) CurrentResponse() adapter.Response {
	response, err := echo.UnwrapResponse(c.Response())
	if err != nil { // A wrapper lacks Unwrap, so nobody else can reach the Response either.
		return c.NewResponse(c.Response())
	}
	return fieldsOf(response)
}

func (c binding) NewResponse(w http.ResponseWriter) adapter.Response {
	return fieldsOf(echo.NewResponse(w, c.Logger()))
}

func fieldsOf(r *echo.Response) adapter.Response {
	return adapter.Response{Self: r, Writer: &r.ResponseWriter, Status: &r.Status, Size: &r.Size, Committed: &r.Committed}
}

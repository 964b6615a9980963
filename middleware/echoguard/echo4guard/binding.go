package echo4guard

import (
	"cmp"
	"errors"
	"net/http"
	"slices"

	"github.com/labstack/echo/v4"

	"github.com/holdfast-go/holdfast/middleware/echoguard/internal/adapter"
)

// binding is the adapter.Context of echo 4.
type binding struct {
	echo.Context
	next echo.HandlerFunc
}

func bind(serve func(adapter.Context) error) echo.MiddlewareFunc {
	return func(next echo.HandlerFunc) echo.HandlerFunc {
		return func(c echo.Context) error { return serve(binding{c, next}) }
	}
}

func (c binding) Writer() http.ResponseWriter       { return c.Response() }
func (c binding) CurrentResponse() adapter.Response { return fieldsOf(c.Response()) }
func (c binding) Next() error                       { return c.next(c.Context) }
func (binding) NotFound() error                     { return echo.ErrNotFound }

func (binding) ExceedsBodyLimit(err error) bool {
	return errors.Is(err, echo.ErrStatusRequestEntityTooLarge)
}

func (c binding) Unrouted() bool {
	r := c.Request()
	router := cmp.Or(c.Echo().Routers()[r.Host], c.Echo().Router())
	return !slices.ContainsFunc(router.Routes(), func(route *echo.Route) bool { return route.Method == r.Method && route.Path == c.Path() })
}

func (c binding) CopyParams(r *http.Request) {
	for _, name := range c.ParamNames() {
		r.SetPathValue(name, c.Param(name))
	}
}

// SetWriter is only given what Writer or NewResponse has returned.
func (c binding) SetWriter(w http.ResponseWriter) {
	response, _ := w.(*echo.Response)
	c.SetResponse(response)
}

func (c binding) NewResponse(w http.ResponseWriter) adapter.Response {
	return fieldsOf(echo.NewResponse(w, c.Echo()))
}

func fieldsOf(r *echo.Response) adapter.Response {
	return adapter.Response{Self: r, Writer: &r.Writer, Status: &r.Status, Size: &r.Size, Committed: &r.Committed}
}

// Package echolock is a fixture: the adapter for echo 4 that users have copied from earlier releases, and that has
// to keep working. Do not change it. New programs use the module middleware/echoguard.
package echolock

import (
	"net/http"

	"github.com/labstack/echo/v4"
)

// On makes a middleware for routes of echo from one that httpguard.New or Track returned. Unlike
// echo.WrapMiddleware it hands on the path values, and has errors answered under the lock.
//
// A handler that streams has to call WriteHeader, and not set Response.Status. The lock learns of that field only
// at the first write, and after a cancellation takes it for a sign that the handler has finished.
func On(lock func(http.Handler) http.Handler) echo.MiddlewareFunc {
	return func(next echo.HandlerFunc) echo.HandlerFunc {
		return func(c echo.Context) (err error) {
			r, w := c.Request(), c.Response()
			for _, name := range c.ParamNames() {
				r.SetPathValue(name, c.Param(name))
			}
			defer func() { // for the middlewares outside
				c.SetRequest(r)
				c.SetResponse(w)
			}()
			lock(http.HandlerFunc(func(inner http.ResponseWriter, r *http.Request) {
				c.SetRequest(r)
				c.SetResponse(newResponse(inner, c.Echo()))
				if err = next(c); err != nil {
					c.Error(err)
				}
			})).ServeHTTP(w, r)
			return err
		}
	}
}

// unchosen is what echo passes to WriteHeader for a handler that writes without a status.
const unchosen = -1

// newResponse leaves an implicit 200 to the lock, which does not trust it if the handler is cut short.
func newResponse(w http.ResponseWriter, e *echo.Echo) *echo.Response {
	response := echo.NewResponse(w, e)
	response.Status = unchosen
	response.Before(func() {
		if response.Status == unchosen {
			response.Status, response.Writer = http.StatusOK, withoutStatus{response.Writer}
		}
	})
	return response
}

type withoutStatus struct{ http.ResponseWriter }

func (withoutStatus) WriteHeader(int)               {}
func (w withoutStatus) Unwrap() http.ResponseWriter { return w.ResponseWriter }

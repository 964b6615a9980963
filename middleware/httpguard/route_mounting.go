package httpguard

import (
	"log/slog"
	"net/http"
	"reflect"
	"runtime"
	"strings"
)

// isPlaceholderOfFiber reports whether next is the handler that Fiber's adaptor.HTTPMiddleware passes to a middleware.
// It only sets a flag, and the adaptor runs the real handler after the middleware has returned.
//
// Source: https://github.com/gofiber/fiber/blob/v2/middleware/adaptor/adaptor.go
func isPlaceholderOfFiber(next http.Handler) bool {
	handler, isFunc := next.(http.HandlerFunc)
	if !isFunc {
		return false
	}
	fn := runtime.FuncForPC(reflect.ValueOf(handler).Pointer())
	if !strings.Contains(fn.Name(), ".HTTPMiddleware.") {
		return false
	}
	file, _ := fn.FileLine(fn.Entry()) // If the adaptor was inlined, the name has the package of its caller.
	return strings.Contains(file, "github.com/gofiber/")
}

func (m *route) logFibersAdaptor() {
	slog.Error("httpguard: the route is not protected, because Fiber's adaptor.HTTPMiddleware runs its handler after "+
		"this middleware has returned; use the manual's recipe for Fiber", "class", m.locks.Label())
}

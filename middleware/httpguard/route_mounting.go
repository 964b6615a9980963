package httpguard

import (
	"fmt"
	"log/slog"
	"net/http"
	"reflect"
	"runtime"
	"strings"

	"github.com/holdfast-go/holdfast/guard"
)

// This file recognizes ways of mounting a middleware in which its handler would run unprotected.

// logMistake logs a mistake in the program, once for each pattern of the router. Some routers, such as gorilla/mux, and
// Fiber's adaptor make a new route for each request.
func (m *route) logMistake(pattern, message string, err error) {
	if _, logged := m.logged.LoadOrStore(pattern, true); !logged {
		slog.Error(message, "class", m.locks.Label(), "route", pattern, "error", err)
	}
}

var timeoutHandler = reflect.TypeOf(http.TimeoutHandler(nil, 0, ""))

// refuseTimeoutHandler panics if next, the handler of the function called middleware, is an [http.TimeoutHandler].
func refuseTimeoutHandler(middleware string, next http.Handler) {
	if reflect.TypeOf(next) == timeoutHandler {
		panic("httpguard: " + middleware + ": an http.TimeoutHandler would release the lock while its handler goes on; " +
			"swap the two, as in http.TimeoutHandler(lock(handler), limit, message)")
	}
}

const fiberPackages = "github.com/gofiber/"

var errFibersAdaptor = fmt.Errorf("%w: Fiber's adaptor.HTTPMiddleware runs its handler after this middleware has returned; "+
	"use the manual's recipe for Fiber", guard.ErrInvalid)

// isPlaceholderOfFiber reports whether next is the placeholder of Fiber's adaptor.HTTPMiddleware. That only sets a flag,
// and the adaptor runs the real handler after the middleware has returned.
//
// Source: https://github.com/gofiber/fiber/blob/v2/middleware/adaptor/adaptor.go
func isPlaceholderOfFiber(next http.Handler) bool {
	handler, isFunc := next.(http.HandlerFunc)
	return isFunc && isOfFibersAdaptor(runtime.FuncForPC(reflect.ValueOf(handler).Pointer()))
}

// isMountedByFiber reports whether the adaptor is applying the middleware. That shows a placeholder which other
// middlewares have wrapped.
func isMountedByFiber() bool {
	var callers [8]uintptr // A chain of middlewares applies each of them at the same depth.
	const skipped = 3      // These frames are runtime.Callers, this function and its caller.
	for _, pc := range callers[:runtime.Callers(skipped, callers[:])] {
		fn := runtime.FuncForPC(pc - 1)
		if isOfFibersAdaptor(fn) {
			return true
		}
		if strings.HasPrefix(fn.Name(), fiberPackages) { // An adaptor further out has already left its middleware.
			return false
		}
	}
	return false
}

func isOfFibersAdaptor(fn *runtime.Func) bool {
	if !strings.Contains(fn.Name(), ".HTTPMiddleware.") {
		return false
	}
	file, _ := fn.FileLine(fn.Entry()) // If the adaptor was inlined, the name has the package of its caller.
	return strings.Contains(file, fiberPackages)
}

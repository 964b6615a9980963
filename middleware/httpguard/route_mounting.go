package httpguard

import (
	"errors"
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

func isTimeoutHandler(h http.Handler) bool { return reflect.TypeOf(h) == timeoutHandler }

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

// refusingFibersAdaptor returns a key that refuses each request which needs the middleware, so that its handler does
// not run.
func refusingFibersAdaptor(key Key) Key {
	return func(r *http.Request) ([]string, error) {
		if _, err := key(r); errors.Is(err, ErrSkip) {
			return nil, err
		}
		return nil, errFibersAdaptor
	}
}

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

// This file recognizes Fiber's adaptor.HTTPMiddleware. It gives a middleware a placeholder that only sets a flag, and
// runs the real handler after the middleware has returned.
//
// Source: https://github.com/gofiber/fiber/blob/v2/middleware/adaptor/adaptor.go

const fiberPackages = "github.com/gofiber/"

var errFibersAdaptor = fmt.Errorf("%w: Fiber's adaptor.HTTPMiddleware runs its handler after this middleware has returned; "+
	"use the manual's recipe for Fiber", guard.ErrInvalid)

// isPlaceholderOfFiber reports whether next is the adaptor's placeholder.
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

func (m *route) logFibersAdaptor() {
	slog.Error("httpguard: a route cannot be protected", "class", m.locks.Label(), "error", errFibersAdaptor)
}

package adapter

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// Key returns a key that passes the request's Context to f. pkg is the package whose middlewares make a C.
func Key[C Context](pkg string, f func(c C) ([]string, error)) httpguard.Key {
	misplaced := fmt.Errorf("%s: a Key needs a middleware of this package: %w", pkg, guard.ErrInvalid)
	return func(r *http.Request) ([]string, error) {
		x := exchangeOf(r)
		if x == nil {
			return nil, misplaced
		}
		c, sameVersion := x.echo.(C)
		if !sameVersion {
			return nil, misplaced
		}
		defer c.SetRequest(c.Request())
		c.SetRequest(r) // If f parses the form, Idempotent and the handlers must find it.
		return f(c)
	}
}

// Names returns the function for httpguard.JSON, which passes the request's Context to f. Its errors are treated as by [OnRoutes].
func Names[C Context, T any](f func(c C, body T) ([]guard.Name, error)) func(*http.Request, T) ([]guard.Name, error) {
	return func(r *http.Request, body T) ([]guard.Name, error) {
		c, _ := exchangeOf(r).echo.(C) // The middleware that calls this function has made the exchange.
		defer c.SetRequest(c.Request())
		c.SetRequest(r)
		names, err := f(c, body)
		return names, skipIfUnrouted(r, err)
	}
}

// OnRoutes wraps the key of a middleware. echo also runs the middlewares of a group for its unknown paths, which lack
// the parameters that key reads. Such a request gets 404, and not the 500 for a mistake in the program. It does not
// reach the handlers, since one of them may be a proxy that has to be locked.
func OnRoutes(key httpguard.Key) httpguard.Key {
	if key == nil {
		return nil // httpguard panics.
	}
	return func(r *http.Request) ([]string, error) {
		parts, err := key(r)
		return parts, skipIfUnrouted(r, err)
	}
}

// skipIfUnrouted returns err, or ErrSkip if that is a mistake in the program only because r has no route.
func skipIfUnrouted(r *http.Request, err error) error {
	if !errors.Is(err, guard.ErrInvalid) {
		return err
	}
	if x := exchangeOf(r); x.echo.Unrouted() {
		x.unrouted = true
		return httpguard.ErrSkip
	}
	return err
}

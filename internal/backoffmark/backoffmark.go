// Package backoffmark recognizes the mark that the function Permanent of cenkalti/backoff puts on an error. It finds
// that of v5 by the name of its type, so that programs need not build both versions.
package backoffmark

import (
	"errors"
	"reflect"
	"slices"

	"github.com/cenkalti/backoff/v4"
)

// In reports whether err, or any error in it, is the mark of v4 or v5.
func In(err error) bool {
	_, ofV4 := errors.AsType[*backoff.PermanentError](err)
	return ofV4 || contains(err, isV5) || contains(err, listsV5)
}

// Strip returns err without the marks on its outside. Marks further in cannot be removed without losing
// what err says.
func Strip(err error) error {
	for {
		_, ofV4 := err.(*backoff.PermanentError) //nolint:errorlint // Only the outside counts.
		if !ofV4 && !isV5(err) {
			return err
		}
		err = errors.Unwrap(err)
	}
}

func isV5(err error) bool {
	t := reflect.TypeOf(err)
	if t == nil || t.Kind() != reflect.Pointer {
		return false
	}
	return t.Elem().Name() == "PermanentError" && t.Elem().PkgPath() == "github.com/cenkalti/backoff/v5"
}

// listsV5 reports whether err shows the mark only through its method As, as the links of a hashicorp/go-multierror do.
func listsV5(err error) bool {
	var member interface {
		error
		Unwrap() error
	}
	list, ok := err.(interface{ As(target any) bool })
	return ok && list.As(&member) && contains(member, isV5)
}

// contains reports whether err, or any error that it wraps, matches.
func contains(err error, matches func(error) bool) bool {
	if matches(err) {
		return true
	}
	switch e := err.(type) { //nolint:errorlint // This is the walk itself.
	case interface{ Unwrap() error }:
		return contains(e.Unwrap(), matches)
	case interface{ Unwrap() []error }:
		return slices.ContainsFunc(e.Unwrap(), func(member error) bool { return contains(member, matches) })
	}
	return false
}

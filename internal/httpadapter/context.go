package httpadapter

import (
	"context"
	"reflect"
)

// ContextAfter returns the request's context for the middlewares outside, once the handlers have returned. outer is
// what those middlewares passed in, given is what the handlers got, and left is what they have left in the request.
//
// The result is not cancelled with the lock and has no fencing token. It keeps the values that the handlers have
// added, such as the user whom a logger outside wants to name. httpguard.Error can also still see that they have run.
func ContextAfter(outer, given, left context.Context) context.Context {
	outer = context.WithValue(outer, BegunKey{}, given.Value(BegunKey{}))
	if identical(left, given) {
		return outer
	}
	return &withHandlersValues{Context: outer, given: given, left: context.WithoutCancel(left)}
}

type withHandlersValues struct {
	context.Context
	given, left context.Context
}

func (c *withHandlersValues) Value(key any) any {
	value := c.left.Value(key)
	if value == nil || identical(value, c.given.Value(key)) {
		return c.Context.Value(key)
	}
	return value
}

// identical is ==, but returns false where that would panic.
func identical(a, b any) bool { return reflect.ValueOf(a).Comparable() && a == b }

package lane

import (
	"reflect"

	"github.com/redis/go-redis/v9"
)

// This file reads what go-redis and a program's wrapper have no method for. It changes nothing.

// unwrap returns the client of go-redis that rdb is or embeds. For any other wrapper it returns the innermost one.
func unwrap(rdb redis.UniversalClient) redis.UniversalClient {
	switch rdb.(type) {
	case *redis.Client, *redis.ClusterClient:
		return rdb
	}
	wrapper := reflect.Indirect(reflect.ValueOf(rdb))
	if wrapper.Kind() != reflect.Struct {
		return rdb
	}
	for field, value := range wrapper.Fields() {
		if !field.Anonymous || !field.IsExported() || value.IsZero() {
			continue
		}
		if inner, isClient := reflect.TypeAssert[redis.UniversalClient](value); isClient {
			return unwrap(inner)
		}
	}
	return rdb
}

// hooksOf returns the hooks of a client, the outermost first. go-redis keeps them in a private field, and offers no other way to
// run them apart from the network. The result is nil for a wrapper, and for a release of go-redis that has moved the field.
//
// Source: hooksMixin in https://github.com/redis/go-redis/blob/v9.24.1/redis.go
func hooksOf(rdb redis.UniversalClient) []redis.Hook {
	defer func() { _ = recover() }() // Package reflect panics at a field or method that does not exist.
	pointer := reflect.ValueOf(rdb).Elem().FieldByName("hooksMixin").FieldByName("state").Elem()
	state := exposed(pointer).MethodByName("Load").Call(nil)[0].Elem()
	return *exposed(state.FieldByName("slice")).Interface().(*[]redis.Hook)
}

// exposed returns a pointer to a private field.
func exposed(field reflect.Value) reflect.Value {
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer())
}

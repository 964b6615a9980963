package httpadapter

import (
	"errors"
	"net"
	"net/http"
	"reflect"
	"time"
)

// Abort makes all further writes to the response of w fail, so that its client sees it break off even if
// a recovery swallows http.ErrAbortHandler. It reports whether it has reached the connection. That includes one
// which is closed already, as it is after [Reset].
//
// Unlike an http.ResponseController, it also passes the wrappers that embed a ResponseWriter and lack Unwrap,
// such as that of gin-contrib/gzip.
func Abort(w http.ResponseWriter) (reached bool) {
	for ; w != nil; w = wrappedBy(w) {
		if err := StopWrites(w); err == nil || errors.Is(err, net.ErrClosed) {
			return true
		}
	}
	return false
}

// StopWrites sets a write deadline that has passed.
func StopWrites(w http.ResponseWriter) error {
	return http.NewResponseController(w).SetWriteDeadline(time.Unix(1, 0))
}

// wrappedBy returns the writer to which w passes its response, or nil.
func wrappedBy(w http.ResponseWriter) http.ResponseWriter {
	if wrapper, ok := w.(interface{ Unwrap() http.ResponseWriter }); ok {
		return wrapper.Unwrap()
	}
	// A wrapper with a header of its own records a separate response, as those of timeouts and caches do.
	inner := fieldOf[http.ResponseWriter](w, "ResponseWriter")
	if inner == nil || !SameResponse(w.Header(), inner.Header()) {
		return nil
	}
	return inner
}

// fieldOf returns the exported field of wrapper that has this name and the type T, or the zero value.
func fieldOf[T any](wrapper any, name string) (inner T) {
	outer := reflect.Indirect(reflect.ValueOf(wrapper))
	if outer.Kind() != reflect.Struct {
		return inner
	}
	field, found := outer.Type().FieldByName(name)
	if !found {
		return inner
	}
	value, err := outer.FieldByIndexErr(field.Index)
	if err != nil || !value.CanInterface() {
		return inner
	}
	inner, _ = reflect.TypeAssert[T](value)
	return inner
}

// SameResponse reports whether a and b are one map. Wrappers often lack Unwrap, but they share the header.
func SameResponse(a, b http.Header) bool {
	return reflect.ValueOf(a).Pointer() == reflect.ValueOf(b).Pointer()
}

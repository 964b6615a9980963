package httpadapter

import (
	"net/http"
	"reflect"
	"time"
)

// Abort makes all further writes to the response of w fail, so that its client sees it break off even if
// a recovery swallows http.ErrAbortHandler. It reports whether it has reached the connection.
//
// Unlike an http.ResponseController, it also passes the wrappers that embed a ResponseWriter and lack Unwrap,
// such as that of gin-contrib/gzip.
func Abort(w http.ResponseWriter) (reached bool) {
	for ; w != nil; w = wrappedBy(w) {
		if StopWrites(w) == nil {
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
	inner := embeddedIn(w)
	if inner == nil || !SameResponse(w.Header(), inner.Header()) {
		return nil
	}
	return inner
}

// embeddedIn returns the field ResponseWriter of w, or nil.
func embeddedIn(w http.ResponseWriter) http.ResponseWriter {
	wrapper := reflect.Indirect(reflect.ValueOf(w))
	if wrapper.Kind() != reflect.Struct {
		return nil
	}
	field, found := wrapper.Type().FieldByName("ResponseWriter")
	if !found {
		return nil
	}
	value, err := wrapper.FieldByIndexErr(field.Index)
	if err != nil || !value.CanInterface() {
		return nil
	}
	inner, _ := reflect.TypeAssert[http.ResponseWriter](value)
	return inner
}

// SameResponse reports whether a and b are one map. Wrappers often lack Unwrap, but they share the header.
func SameResponse(a, b http.Header) bool {
	return reflect.ValueOf(a).Pointer() == reflect.ValueOf(b).Pointer()
}

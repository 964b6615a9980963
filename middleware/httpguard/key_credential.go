package httpguard

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"

	"github.com/holdfast-go/holdfast/internal/credential"
)

// Cookie takes the value of the cookie called name, and returns its SHA-256 in lower-case hexadecimal digits. So a
// session id appears in no span, log or list of locks. A request without the cookie, with an empty one or with several
// is refused with 400. Cookie panics if name is not valid for a cookie.
//
// As the caller of [Idempotent] it returns the value itself, which that middleware hashes together with the key.
func Cookie(name string) Key {
	if (&http.Cookie{Name: name}).Valid() != nil { //nolint:gosec // This cookie is never sent.
		panic(fmt.Sprintf("httpguard: Cookie: %q is no name of a cookie", name))
	}
	return hashed(func(r *http.Request) ([]string, error) {
		var values []string
		for _, cookie := range r.CookiesNamed(name) {
			values = append(values, cookie.Value)
		}
		return only(values, "cookie", name)
	})
}

// hashed replaces the single part that key returns by its hash, unless the key names a caller of Idempotent.
func hashed(key Key) Key {
	return func(r *http.Request) ([]string, error) {
		parts, err := key(r)
		if err != nil || namesCaller(r) {
			return parts, err
		}
		return []string{credential.Hash(parts[0])}, nil
	}
}

// callerKey leads to an *atomic.Bool that is true while Idempotent asks for the caller of a request. The names of
// stored responses are made from plain credentials, and are part of the stored format.
type callerKey struct{}

func namesCaller(r *http.Request) bool {
	asking, marked := r.Context().Value(callerKey{}).(*atomic.Bool)
	return marked && asking.Load()
}

// askingForCaller returns a copy of r for which keys return plain credentials until done is called. A caller function
// may change that copy, as by parsing its form.
func askingForCaller(r *http.Request) (marked *http.Request, done func()) {
	asking := new(atomic.Bool)
	asking.Store(true)
	return r.WithContext(context.WithValue(r.Context(), callerKey{}, asking)), func() { asking.Store(false) }
}

// handBackBody gives r what a caller function has made of the body of its copy.
func handBackBody(r, marked *http.Request) {
	r.Body, r.Form, r.PostForm, r.MultipartForm = marked.Body, marked.Form, marked.PostForm, marked.MultipartForm
}

package httpguard

import (
	"fmt"
	"net/http"

	"github.com/holdfast-go/holdfast/fence"
)

const tokenHeader = "Fencing-Token"

// Present adds g to the headers of an outgoing request, so that the service
// behind it can fence its own storage:
//
//	Fencing-Token: 1795972800000000; holder=~3q2-7wSZ…; name="order/42"
//
// holder tells apart two holders with one token; it is a hash of g.Owner, which stays
// secret. A Grant without a token removes the header.
func Present(h http.Header, g fence.Grant) {
	text, _ := g.MarshalText() // it has no errors
	if len(text) == 0 {
		h.Del(tokenHeader)
		return
	}
	h.Set(tokenHeader, string(text))
}

// Presented returns the grant that a client sent with [Present]. Pass it to fence.Check,
// or by fence.NewContext to the storage. Pass their error to [Error].
// The Owner is the holder as sent. The error matches [ErrBadRequest] if
// the header is unreadable or there more than once, and fence.ErrMissing as well
// if it is not there.
//
// Believe it only from clients that are authenticated and allowed to hold the
// lock of that name: a storage that has accepted a token refuses all lower ones,
// so one made-up high token locks every holder out.
func Presented(h http.Header) (fence.Grant, error) {
	switch values := h[tokenHeader]; len(values) {
	case 0:
		return fence.Grant{}, fmt.Errorf("%w (%w)", lacks("the header %q is missing", tokenHeader), fence.ErrMissing)
	case 1:
		var g fence.Grant
		if err := g.UnmarshalText([]byte(values[0])); err != nil || g.Token == 0 {
			return fence.Grant{}, lacks("the header %q is malformed or too long", tokenHeader)
		}
		return g, nil
	default:
		return fence.Grant{}, lacks("the header %q has %d values", tokenHeader, len(values))
	}
}

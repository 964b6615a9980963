package httpguard_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

const (
	orderUUID   = "7c1e5b0a-93df-4a6b-8c2d-0f4e6a8b1d3f"
	orderDigits = "7c1e5b0a93df4a6b8c2d0f4e6a8b1d3f"
)

func TestUUIDLocksTheStandardFormOfEachSpelling(t *testing.T) {
	for name, spelling := range map[string]string{
		"standard":            orderUUID,
		"upper case":          strings.ToUpper(orderUUID),
		"no hyphens":          orderDigits,
		"all hyphens":         "7c1e-5b0a-93df-4a6b-8c2d-0f4e-6a8b-1d3f",
		"braces":              "%7B" + orderUUID + "%7D",
		"braces, few hyphens": "%7B7c1e5b0a-93df4a6b-8C2D0F4E-6a8b1d3f%7D",
		"URN":                 "urn:uuid:" + orderUUID,
		"URN in upper case":   strings.ToUpper("urn:uuid:" + orderUUID),
		"escaped twice":       "%2537" + orderUUID[1:],
	} {
		t.Run(name, func(t *testing.T) {
			l := newLocks(t)
			w, _ := serve(routed(httpguard.New(l.class, httpguard.UUID("id")), ok), get(t.Context(), "/orders/"+spelling))
			assert.Equal(t, http.StatusOK, w.Code)
			_, outcome := l.seen.ended()
			assert.Equal(t, "order/"+orderUUID, outcome.Name)
		})
	}
}

func TestUUIDAnswers400ToAnythingElse(t *testing.T) {
	for name, text := range map[string]string{
		"a number":               "42",
		"empty braces":           "{}",
		"an empty URN":           "urn:uuid:",
		"31 digits":              orderUUID[:35],
		"33 digits":              orderUUID + "0",
		"36 digits":              orderDigits + "0000",
		"no hexadecimal digit":   "g" + orderUUID[1:],
		"a digit of full width":  "７" + orderUUID[1:],
		"a hyphen in front":      "-" + orderUUID,
		"a hyphen at the end":    orderUUID + "-",
		"a hyphen in a group":    "7c-" + orderDigits[2:],
		"two hyphens":            strings.Replace(orderUUID, "-", "--", 1),
		"only an opening brace":  "{" + orderUUID,
		"only a closing brace":   orderUUID + "}",
		"parentheses":            "(" + orderUUID + ")",
		"a URN in braces":        "{urn:uuid:" + orderUUID + "}",
		"a URN without hyphens":  "urn:uuid:" + orderDigits,
		"a space in front":       " " + orderUUID,
		"a line feed at the end": orderUUID + "\n",
	} {
		t.Run(name, func(t *testing.T) {
			l := newLocks(t)
			route := routed(httpguard.New(l.class, httpguard.UUID("id")), unreached(t))
			w, _ := serve(route, get(t.Context(), "/orders/"+url.PathEscape(text)))
			assert.Equal(t, http.StatusBadRequest, w.Code)
			assert.Contains(t, problemIn(t, w).Detail, `the path value "id" is not a UUID`)
			assert.Zero(t, l.store.calls.Load())
		})
	}
}

func TestUUIDNeedsAName(t *testing.T) {
	assert.Panics(t, func() { httpguard.UUID() })
}

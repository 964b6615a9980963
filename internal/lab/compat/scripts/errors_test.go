package scripts_test

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

var (
	digestOrLine = regexp.MustCompile(`[0-9a-f]{40}|user_script:\d+`)

	// Lua writes "local 'token' (a nil value)" for a variable, and only "a nil value" for an expression.
	valueOfVariable = regexp.MustCompile(`(?:local|upvalue|field) '\w+' \((a \w+ value)\)`)
)

// withoutLocation removes those parts of an error that name a script's digest, line or variable.
func withoutLocation(message string) string {
	return digestOrLine.ReplaceAllString(valueOfVariable.ReplaceAllString(message, "$1"), "")
}

func TestErrorsDifferByTheirCauseAndNotByTheirLocation(t *testing.T) {
	rdb := redistest.Start(t).Client(t)
	errorOf := func(source string) string {
		err := rdb.Eval(t.Context(), source, nil).Err()
		require.Error(t, err, source)
		return withoutLocation(err.Error())
	}
	want := errorOf("return 'G' .. tonumber('text')")

	for _, sameCause := range []string{
		"local token\nreturn 'G' .. token",
		"local token; return (function() return 'G' .. token end)()",
		"local lease = {}; return 'G' .. lease.token",
	} {
		assert.Equal(t, want, errorOf(sameCause), sameCause)
	}
	for _, otherCause := range []string{
		"local token = false; return 'G' .. token",
		"local token; return 1 + token",
	} {
		assert.NotEqual(t, want, errorOf(otherCause), otherCause)
	}
}

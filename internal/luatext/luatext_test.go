package luatext_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/luatext"
)

func TestCompactKeepsOnlyTheCode(t *testing.T) {
	for name, tc := range map[string]struct{ source, want string }{
		"only comments":         {"-- It's a header.\n--\n\n", ""},
		"a comment after code":  {"local a = 1 -- It is one.\nreturn a\n", "local a = 1\nreturn a\n"},
		"indentation":           {"do\n  \treturn '  '\nend\n", "do\nreturn '  '\nend\n"},
		"single hyphens":        {"return '-' .. a - -1\n", "return '-' .. a - -1\n"},
		"no last line break":    {"return 1", "return 1\n"},
		"a checkout on Windows": {"-- Header\r\n\r\nreturn 1\r\n", "return 1\n"},
	} {
		assert.Equal(t, tc.want, luatext.Compact(tc.source), name)
	}
}

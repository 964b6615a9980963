package runs_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/runs"
)

func TestAnErrorThatIsCutEndsInAnEllipsis(t *testing.T) {
	x := func(n int) string { return strings.Repeat("x", n) }
	for text, want := range map[string]string{
		"":                           "",
		"connecting…":                "connecting…",
		x(256):                       x(256),
		x(257):                       x(253) + "…",
		x(250) + "😀😀":                x(250) + "…",
		strings.Repeat("ошибка", 50): strings.Repeat("ошибка", 21) + "…",
	} {
		got := runs.ShortenError(text)
		assert.Equal(t, want, got)
		assert.Equal(t, want != text, runs.IsShortenedError(got), want)
		assert.Equal(t, got, runs.ShortenError(got), "storing it again changes nothing")
	}
}

// The text of a schedule is a part of its stored fingerprint.
func TestOtherTextsAreCutWithoutAMark(t *testing.T) {
	assert.Equal(t, strings.Repeat("x", 256), runs.Shorten(strings.Repeat("x", 257)))
}

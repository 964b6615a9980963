package lockpage

import (
	"strings"

	"github.com/holdfast-go/holdfast/internal/runs"
)

// runError returns the error of a run as far as the record has it, and says where the rest is.
func runError(text, holder string) string {
	if runs.IsShortenedError(text) {
		text += "\nThe record keeps only this much. Look for the whole error in the log of " + holder + "."
	}
	return visibleLines(text)
}

// excerpt returns as much of an error as a row has room for, with an ellipsis if that is not all.
func excerpt(text string) (part string, isCut bool) {
	const maxLines, maxLetters = 3, 180
	lines := strings.Split(text, "\n")
	letters := []rune(strings.Join(lines[:min(len(lines), maxLines)], "\n"))
	if len(lines) <= maxLines && len(letters) <= maxLetters {
		return text, false
	}
	return string(letters[:min(len(letters), maxLetters)]) + "…", true
}

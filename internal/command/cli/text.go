package cli

import (
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

// NameParts is the way back from guard.Name.String to what the name was made of.
func NameParts(name string) ([]string, error) {
	parts := strings.Split(name, "/")
	for i, part := range parts {
		plain, err := url.PathUnescape(part)
		if err != nil {
			return nil, fmt.Errorf(`name %q: "%%" is written %%25`, name)
		}
		if plain == "" {
			return nil, fmt.Errorf(`name %q: part %d is empty; a "/" that belongs to a part is written %%2F`, name, i+1)
		}
		parts[i] = plain
	}
	return parts, nil
}

// Plain writes out what a terminal would obey, or not show: control characters, direction
// marks. Names and labels are somebody else's text.
func Plain(s string) string {
	var b strings.Builder
	for _, r := range s {
		if unicode.IsGraphic(r) {
			b.WriteRune(r)
			continue
		}
		q := strconv.QuoteRuneToASCII(r)
		b.WriteString(q[1 : len(q)-1])
	}
	return b.String()
}

// IsWord reports whether every shell reads s as one word that means nothing else.
func IsWord(s string) bool { return word.MatchString(s) && s[0] != '-' }

var word = regexp.MustCompile(`^[\w./:@%+,-]+$`)

// Quote writes s as one word for any shell.
func Quote(s string) string {
	if IsWord(s) {
		return s
	}
	// Outside the quotes, all shells read these two escapes alike.
	return "'" + strings.NewReplacer("'", `'\''`, `\`, `'\\'`).Replace(s) + "'"
}

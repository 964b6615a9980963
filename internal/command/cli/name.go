package cli

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// spell lets package guard escape a name, so that its rules are not repeated here.
func spell(parts ...string) (string, error) {
	g, _ := guard.New(memstore.New()) // Only an option can be invalid.
	call, err := g.Name(parts...).Describe()
	return call.Name, err
}

// StoredName returns a name as stores have it.
func StoredName(typed string) (string, error) {
	if secretURL.MatchString(typed) {
		return "", fmt.Errorf("the name %w; in a name, write @ as %%40 and = as %%3D", errMisplaced)
	}
	parts, err := NameParts(typed)
	if err != nil {
		return "", err
	}
	return spell(parts...)
}

// ParseName reads the NAME of any verb, and returns it as stores have it.
func ParseName(typed string) (string, error) {
	name, err := StoredName(typed)
	Hide(name)
	warnOfPadding("the name", typed)
	return name, err
}

// ParseEncoded reads a name or pattern under --encoded, which gives the stored bytes.
func ParseEncoded(typed string) (string, error) {
	name, err := url.PathUnescape(typed)
	if err != nil {
		return "", errors.New(`--encoded: "%" must be followed by two hexadecimal digits`)
	}
	Hide(name)
	return name, nil
}

var (
	// patternSyntax matches a separator, a wildcard (also within an escape) or an escaped wildcard.
	patternSyntax = regexp.MustCompile(`(?i)/|(%[0-9a-f]?)?[*?]|%2A|%3F`)
	escapedByte   = regexp.MustCompile(`%[[:xdigit:]]{2}`)
)

// ParsePattern spells the text between the wildcards of a pattern as stores do.
func ParsePattern(typed string) (string, error) {
	if secretURL.MatchString(typed) {
		return "", fmt.Errorf("the pattern %w", errMisplaced)
	}
	warnOfPadding("the pattern", typed)
	var b strings.Builder
	syntax := append(patternSyntax.FindAllString(typed, -1), "")
	for i, text := range patternSyntax.Split(typed, -1) {
		if text != "" {
			stored, err := spell(escapedByte.ReplaceAllStringFunc(text, func(escape string) string {
				c, _ := url.PathUnescape(escape)
				return c
			}))
			if err != nil {
				return "", err
			}
			b.WriteString(stored)
		}
		b.WriteString(strings.ToUpper(syntax[i]))
	}
	Hide(b.String())
	return b.String(), nil
}

// warnOfPadding is for text that must not be cleaned, because that would select another lock than
// Go programs take for the same text.
func warnOfPadding(what, text string) {
	if Clean(text) != text {
		Warn("%s %q has white space, quotes or a byte order mark around it, which count as part of it", what, Mask(text))
	}
}

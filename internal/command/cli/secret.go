package cli

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Passwords are kept out of the output in two ways. The parser of store URLs never quotes its
// input. Every other argument that may contain a password is registered with Hide, and is masked
// wherever a message quotes it.

var (
	maybeSecret = regexp.MustCompile(`(?is)://|:.*@|(password|_auth|_pwd)\s*=`)
	secretURL   = regexp.MustCompile(`(?is)(^|\W)(rediss?|valkeys?|unix|postgres|postgresql|mysql|mariadb|kubernetes|etcds?)(:/|//).*:.*@|://[^/]*:.*@|[?& ]password=|:.*@(tcp|unix)\(.*\)/|^:.*@.*:\d{4,5}$`)
	bareAddress = regexp.MustCompile(`(?is)^\W*:.*@|:.*@.*:[1-9]\d{3,4}\b|^\W*\w*password=`)
)

// Mask cuts s off where a password may begin.
func Mask(s string) string {
	if !maybeSecret.MatchString(s) {
		return s
	}
	return s[:strings.IndexAny(s, ":=")+1] + "***"
}

// MaskAddress is like Mask, but spares names such as user:alice@example.com.
func MaskAddress(s string) string {
	if secretURL.MatchString(s) || bareAddress.MatchString(s) {
		return Mask(s)
	}
	return s
}

type replacement struct{ text, shown string }

var hidden struct {
	sync.Mutex
	list []replacement // The longest text is first, since it may contain a shorter one.
}

// Hide makes Redact mask those of the texts that may contain a password.
func Hide(texts ...string) {
	for _, text := range texts {
		if masked := Mask(text); masked != text {
			HideAs(text, Plain(masked))
		}
	}
}

// HideAs makes Redact replace text by shown.
func HideAs(text, shown string) {
	hidden.Lock()
	defer hidden.Unlock()
	quoted := strconv.Quote(text)
	for _, form := range []string{text, quoted[1 : len(quoted)-1], Plain(text)} {
		at, found := slices.BinarySearchFunc(hidden.list, form, func(r replacement, form string) int {
			return cmp.Or(len(form)-len(r.text), strings.Compare(r.text, form))
		})
		if !found {
			hidden.list = slices.Insert(hidden.list, at, replacement{form, shown})
		}
	}
}

// Reveal stops masking the texts that are part of public, which must be known to contain no password.
func Reveal(public string) {
	hidden.Lock()
	defer hidden.Unlock()
	hidden.list = slices.DeleteFunc(hidden.list, func(r replacement) bool { return strings.Contains(public, r.text) })
}

// Redact removes all hidden texts from a message.
func Redact(message string) string {
	hidden.Lock()
	defer hidden.Unlock()
	for _, r := range hidden.list {
		message = strings.ReplaceAll(message, r.text, r.shown)
	}
	return message
}

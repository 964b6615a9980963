// Package spelling finds the usual form of an id that clients can write in several ways. Its functions allocate nothing
// for an id that is in that form already.
package spelling

import (
	"regexp"
	"strings"
)

// Readings are the ways to find the usual form of a UUID or a decimal integer. Each returns any other text as it is.
// They differ only for 32 decimal digits, which may be either.
var Readings = [...]func(text string) (usual string){
	func(text string) string { return firstOf(text, parsedUUID, integer) },
	func(text string) string { return firstOf(text, integer, parsedUUID) },
}

// Distance is 0 for a text that all [Readings] leave as it is, and otherwise more than that of each of its readings. Those
// can have a reading of their own, as 32 decimal digits do.
func Distance(text string) (distance int) {
	for _, reading := range Readings {
		if usual := reading(text); usual != text {
			distance = max(distance, Distance(usual)+1)
		}
	}
	return distance
}

func firstOf(text string, kinds ...func(string) (usual string, ok bool)) string {
	id := strings.TrimSpace(text) // Databases ignore spaces around a number, and a query decodes "+" to one.
	for _, kind := range kinds {
		if usual, ok := kind(id); ok {
			return usual
		}
	}
	return text
}

// integer returns a decimal integer of any size without a plus sign and without leading zeros.
func integer(text string) (usual string, ok bool) {
	digits, negative := strings.CutPrefix(text, "-")
	if !negative {
		digits = strings.TrimPrefix(text, "+")
	}
	if digits == "" || strings.ContainsFunc(digits, func(r rune) bool { return r < '0' || r > '9' }) {
		return "", false
	}
	significant := strings.TrimLeft(digits, "0")
	switch {
	case significant == "":
		return "0", true
	case !negative:
		return significant, true
	case significant == digits:
		return text, true
	}
	return "-" + significant, true
}

const (
	uuidDigits  = 32
	uuidLength  = uuidDigits + 4
	longestUUID = len("urn:uuid:") + uuidLength

	standardUUID = `[[:xdigit:]]{8}(?:-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}`
	groupedUUID  = `[[:xdigit:]]{4}(?:-?[[:xdigit:]]{4}){7}`
)

// uuidSpellings has a subexpression for each spelling, which captures its digits and hyphens.
var uuidSpellings = regexp.MustCompile(`^(?:(` + groupedUUID + `)|\{(` + groupedUUID + `)\}|(?i:urn:uuid:)(` + standardUUID + `))$`)

// UUID returns a UUID in lower case with four hyphens. It accepts the spellings that httpguard.UUID lists.
func UUID(text string) (usual string, ok bool) {
	if len(text) < uuidDigits || len(text) > longestUUID {
		return "", false
	}
	if isUsualUUID(text) {
		return text, true
	}
	match := uuidSpellings.FindStringSubmatch(text)
	if match == nil {
		return "", false
	}
	captured := strings.Join(match[1:], "") // All but one are empty.
	digits := strings.ToLower(strings.ReplaceAll(captured, "-", ""))
	return strings.Join([]string{digits[:8], digits[8:12], digits[12:16], digits[16:20], digits[20:]}, "-"), true
}

// parsedUUID also accepts any two bytes in place of the braces, as Parse in github.com/google/uuid does.
//
// Source: https://github.com/google/uuid/blob/v1.6.0/uuid.go
func parsedUUID(text string) (usual string, ok bool) {
	usual, ok = UUID(text)
	if ok || len(text) != uuidLength+2 {
		return usual, ok
	}
	return UUID(text[1 : len(text)-1])
}

func isUsualUUID(text string) bool {
	const form = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx"
	if len(text) != len(form) {
		return false
	}
	for i := range len(form) {
		fits := isLowerHex(text[i])
		if form[i] == '-' {
			fits = text[i] == '-'
		}
		if !fits {
			return false
		}
	}
	return true
}

func isLowerHex(c byte) bool {
	isDigit := '0' <= c && c <= '9'
	isLetter := 'a' <= c && c <= 'f'
	return isDigit || isLetter
}

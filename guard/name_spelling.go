package guard

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/holdfast-go/holdfast/internal/spelling"
)

// This file makes the handlers for all spellings of an id exclude each other. A client chooses the spelling, and the
// handler or its database takes 42 and 042 for the same order.
//
// A handler with an unusual spelling holds the usual one in addition. Replacing its name instead would end the exclusion
// with the program's other code, which may lock a padded number or an upper-case UUID as it is.

// inAllSpellings returns names and their usual spellings, in the order in which handlers wait for them.
func inAllSpellings(names []Name) ([]Name, error) {
	all := slices.Clone(names)
	for _, n := range names {
		all = append(all, n.usualSpellings()...)
	}
	sorted, err := inLockOrder(all)
	if err != nil {
		return nil, err
	}
	keys := make(map[string]string, len(sorted))
	for _, n := range sorted {
		keys[n.name] = n.spellingKey()
	}
	slices.SortStableFunc(sorted, func(a, b Name) int { return cmp.Compare(keys[a.name], keys[b.name]) })
	return sorted, nil
}

// spellingKey returns the text by which handlers sort n. It puts a part in an unusual spelling after all usual ones, so that
// the handlers of all spellings of an id wait in one queue. Otherwise the order is that of [All].
func (n Name) spellingKey() string {
	const afterAnyText = "\xff" // A name is valid UTF-8, which never has this byte.
	class, parts := n.classAndParts()
	return class + respell(parts, func(text string) string { return strings.Repeat(afterAnyText, spelling.Distance(text)) + text })
}

// classAndParts splits n after its class, which does not come from the client and so keeps its spelling.
func (n Name) classAndParts() (class, parts string) {
	if n.guard.label == "" {
		return "", n.name
	}
	end := strings.IndexByte(n.name, '/') + 1
	return n.name[:end], n.name[end:]
}

// usualSpellings returns n with each UUID and each decimal integer in its usual form, for each way to read n. It leaves
// out what equals n or is too long for a name. It allocates nothing for a usual id.
func (n Name) usualSpellings() (names []Name) {
	if n.check() != nil {
		return nil
	}
	class, parts := n.classAndParts()
	for _, reading := range spelling.Readings {
		usual := respell(parts, reading)
		if usual != parts && len(class)+len(usual) <= maxName {
			other := n
			other.name = class + usual
			names = append(names, other)
		}
	}
	return names
}

// respell applies reading to each of the escaped parts, which are joined by slashes.
func respell(parts string, reading func(string) string) string {
	first, rest, hasMore := strings.Cut(parts, "/")
	usualFirst := first
	text, _ := url.PathUnescape(first) // escapePart makes only valid escapes.
	if usual := reading(text); usual != text {
		usualFirst = usual // A usual spelling needs no escapes.
	}
	if !hasMore {
		return usualFirst
	}
	usualRest := respell(rest, reading)
	if usualFirst == first && usualRest == rest {
		return parts
	}
	return usualFirst + "/" + usualRest
}

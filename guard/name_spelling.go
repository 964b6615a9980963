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

// inAllSpellings returns names and their usual spellings, in the order in which handlers wait for them. All usual spellings
// come first, so that the handlers of all spellings of an id wait in one queue. Among themselves they are in the order of [All].
func inAllSpellings(names []Name) ([]Name, error) {
	all := slices.Clone(names)
	for _, n := range names {
		all = append(all, n.usualSpellings()...)
	}
	sorted, err := inLockOrder(all)
	if err != nil {
		return nil, err
	}
	distance := make(map[string]int, len(sorted))
	for _, n := range sorted {
		distance[n.name] = n.distanceFromUsual()
	}
	slices.SortStableFunc(sorted, func(a, b Name) int { return cmp.Compare(distance[a.name], distance[b.name]) })
	return sorted, nil
}

// distanceFromUsual is 0 for a name that has no other spelling, and otherwise more than that of each of its usual spellings.
// Those can have one of their own, since 32 decimal digits are both a number and a UUID.
func (n Name) distanceFromUsual() (distance int) {
	for _, usual := range n.usualSpellings() {
		distance = max(distance, usual.distanceFromUsual()+1)
	}
	return distance
}

// usualSpellings returns n with each UUID and each decimal integer in its usual form, for each way to read n. It leaves
// out what equals n or is too long for a name. It allocates nothing for a usual id.
func (n Name) usualSpellings() (names []Name) {
	if n.check() != nil {
		return nil
	}
	class, parts := "", n.name
	if n.guard.label != "" { // The class does not come from the client, so it keeps its spelling.
		end := strings.IndexByte(n.name, '/') + 1
		class, parts = n.name[:end], n.name[end:]
	}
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
		usualFirst = usual // It needs no escapes.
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

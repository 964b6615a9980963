package guard

import (
	"context"
	"net/url"
	"strings"

	"github.com/holdfast-go/holdfast/internal/spelling"
)

// This file makes the handlers for all spellings of an id exclude each other. A client chooses the spelling, and the
// handler or its database takes 42 and 042 for the same order.
//
// A handler with an unusual spelling holds the usual one in addition. Replacing its name instead would end the exclusion
// with the program's other code, which may lock a padded number or an upper-case UUID as it is.

// doInAllSpellings is [Do] for a handler whose lock n has other names in the usual spelling. Those come first,
// so that the handlers of all spellings wait in one queue.
func doInAllSpellings(ctx context.Context, n Name, usual []Name, fn func(context.Context) error) error {
	names, err := inLockOrder(usual)
	if err != nil {
		return err
	}
	return holdAll(ctx, append(names, n), groupTerms{allowance: n.guard.policy.allowanceFor(ctx), isOneLock: true}, fn)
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

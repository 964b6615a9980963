package httpguard

import "github.com/holdfast-go/holdfast/internal/spelling"

// UUID takes the wildcards called names from the path as UUIDs, and gives all spellings of one the same lock. It
// accepts those of PostgreSQL and of Validate in github.com/google/uuid, in upper or lower case:
//
//	7c1e5b0a-93df-4a6b-8c2d-0f4e6a8b1d3f           the standard form
//	urn:uuid:7c1e5b0a-93df-4a6b-8c2d-0f4e6a8b1d3f  the standard form as a URN
//	7c1e5b0a93df4a6b-8c2d0f4e6a8b1d3f              with or without a hyphen between any groups of four digits
//	{7c1e5b0a93df4a6b8c2d0f4e6a8b1d3f}             any of these in braces, except for the URN
//
// Anything else is refused with 400. The lock's name has the standard form in lower case, so other code must use that
// form for the same lock. Otherwise UUID is like [PathValue].
//
// Source: https://www.postgresql.org/docs/current/datatype-uuid.html
func UUID(names ...string) Key {
	need("UUID", names...)
	return pathKey(names, func(name, value string) (string, error) {
		usual, ok := spelling.UUID(value)
		if !ok {
			return "", lacks("the path value %q is not a UUID", name)
		}
		return usual, nil
	})
}

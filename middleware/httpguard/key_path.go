package httpguard

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-go/holdfast/guard"
)

// Int takes the wildcards called names from the path as decimal integers of 64 bits. 42, 042
// and +42 are one lock, as they are one order for a handler that calls [strconv.Atoi]. Anything
// else is refused with 400. Otherwise Int is like [PathValue].
func Int(names ...string) Key {
	need("Int", names...)
	return pathKey(names, func(name, value string) (string, error) {
		n, err := strconv.ParseInt(value, 10, 64)
		if err != nil {
			return "", lacks("the path value %q is not an integer", name)
		}
		return strconv.FormatInt(n, 10), nil
	})
}

// PathValue takes the wildcards called names from the path, as text. [Int] and [UUID] also refuse a malformed id,
// and need only one lock for an unusual spelling.
//
// Some routers, such as chi, leave the percent-encoding in [http.Request.PathValue] if the client
// encoded more than it had to. So that "report" and "%72eport" are one lock, the value is decoded
// until nothing is left to decode.
//
// An empty value is refused with 400. A request without the wildcard is refused with 500: the lock is
// mounted around the router instead of on the route, or the router does not call
// [http.Request.SetPathValue]. net/http, chi, ginguard and echoguard do, and so do the [recipes] for
// gorilla/mux and Fiber. PathValue panics without names.
//
// [recipes]: https://github.com/holdfast-go/holdfast/blob/main/docs/recipes.md
func PathValue(names ...string) Key {
	need("PathValue", names...)
	return pathKey(names, func(_, value string) (string, error) { return value, nil })
}

func pathKey(names []string, part func(name, value string) (string, error)) Key {
	names = slices.Clone(names)
	return func(r *http.Request) ([]string, error) {
		parts := make([]string, len(names))
		for i, name := range names {
			value := decode(r.PathValue(name))
			if value == "" && !hasWildcard(r.Pattern, name) {
				return nil, fmt.Errorf("httpguard: the request has no path value %q (pattern %q): mount the lock on the route, "+
					"and see PathValue for routers other than net/http and chi: %w", name, r.Pattern, guard.ErrInvalid)
			}
			if value == "" {
				return nil, lacks("the path value %q is empty", name)
			}
			var err error
			if parts[i], err = part(name, value); err != nil {
				return nil, err
			}
		}
		return parts, nil
	}
}

// hasWildcard also knows the rest of the path in patterns of chi, "*", and the parameters of gin, ":name".
func hasWildcard(pattern, name string) bool {
	inBraces := strings.Contains(pattern, "{"+name+"}") || strings.Contains(pattern, "{"+name+"...}")
	restOfChi := name == "*" && strings.HasSuffix(pattern, "*")
	parameterOfGin := strings.Contains(pattern+"/", ":"+name+"/")
	return inBraces || restOfChi || parameterOfGin
}

// decode replaces each %XX in s by its byte, and again where that makes another %XX. A value
// cannot tell whether its router has decoded it; this way the result is the same.
func decode(s string) string {
	if !strings.Contains(s, "%") {
		return s
	}
	out := make([]byte, 0, len(s))
	for i := range len(s) {
		out = append(out, s[i])
		for at := len(out) - 3; at >= 0 && out[at] == '%'; at = len(out) - 3 {
			b, err := strconv.ParseUint(string(out[at+1:]), 16, 8)
			if err != nil {
				break
			}
			out = append(out[:at], byte(b))
		}
	}
	return string(out)
}

// Package luatext prepares the source of a Lua script for a Redis server.
package luatext

import "strings"

// Compact returns source without comments, indentation and empty lines. A server without a script cache gets the whole
// text with every call. Each remaining line ends with a line break, so results can be joined.
//
// Every "--" counts as the beginning of a comment that ends with its line. So the source must not have those two
// characters in a string, nor a string or a comment of several lines.
func Compact(source string) string {
	var compact strings.Builder
	for line := range strings.Lines(source) {
		code, _, _ := strings.Cut(line, "--")
		code = strings.TrimSpace(code)
		if code != "" {
			compact.WriteString(code)
			compact.WriteByte('\n')
		}
	}
	return compact.String()
}

package advice

import (
	"regexp"
	"strings"
	"sync/atomic"
)

var storeFlags atomic.Pointer[[]string]

// ForStore sets the flags with which advised commands reach the store of this process. Each is written as
// "--name value", quoted for a shell and without a password.
func ForStore(flags []string) { storeFlags.Store(&flags) }

// OnStore adds the flags of [ForStore] to a command line, except for those that it has already.
func OnStore(line string) string {
	flags := storeFlags.Load()
	if flags == nil {
		return line
	}
	words := []string{line}
	for _, flag := range *flags {
		name, _, _ := strings.Cut(flag, " ")
		if !strings.Contains(line, " "+name+" ") {
			words = append(words, flag)
		}
	}
	return strings.Join(words, " ")
}

// quotedCommand matches a command to run in a [Text]. A verb without arguments is only mentioned.
var quotedCommand = regexp.MustCompile(`"holdfast \w+ [^"]+"`)

// withStore applies [OnStore] to each command in a text.
func withStore(text string) string {
	return quotedCommand.ReplaceAllStringFunc(text, func(quoted string) string {
		return `"` + OnStore(strings.Trim(quoted, `"`)) + `"`
	})
}

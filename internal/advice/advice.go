// Package advice says what to do about an error, in the terms of whoever reads it: a Go program is
// pointed to functions, and a user of the command to commands, flags and URL parameters.
//
// The code that recognizes a kind of error picks its advice, so nobody has to guess the kind from a text.
package advice

import (
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
)

var command atomic.Bool

// ForCommand selects the wording for the command in this process, for good. The choice is global
// because advice ends up in logs and in the strings of guard.Finding, where it cannot be replaced later.
func ForCommand() { command.Store(true) }

// Text is one message in both wordings, in which "{}" stands for a value. It is an error, so that
// it can be wrapped and found with errors.As. A holdfast command in double quotes gets the flags of [ForStore].
type Text struct{ Go, Command string } //nolint:errname // It is part of an error, and none by itself.

func (t Text) Error() string {
	if command.Load() {
		return withStore(t.Command)
	}
	return t.Go
}

// With returns t with value in place of "{}".
func (t Text) With(value any) Text {
	fill := strings.NewReplacer("{}", fmt.Sprint(value))
	return Text{fill.Replace(t.Go), fill.Replace(t.Command)}
}

var shellWord = regexp.MustCompile(`^\w[\w./:@%+,-]*$`)

// WithName is With for the name of a lock. The word NAME stands for one that a shell would not take as it is.
func (t Text) WithName(name string) Text {
	if !shellWord.MatchString(name) {
		name = "NAME"
	}
	return t.With(name)
}

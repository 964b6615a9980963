package cli

import (
	"errors"
	"flag"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-go/holdfast/internal/advice"
)

// The usage string of a flag says how Parse treats its value. By default the value is cleaned, and
// refused if it may contain a password.
const (
	Verbatim = "verbatim" // The value is free text that is stored as it is.
	File     = "file"     // The value is a path.
	URL      = "url"      // The flag may be repeated, and its value is never quoted.
)

// flockNames maps the options of flock(1) to our flags.
var flockNames = map[string]string{
	"n": "no-wait", "nb": "no-wait", "nonblock": "no-wait", "w": "wait", "timeout": "wait",
	"s": "shared", "x": "exclusive", "e": "exclusive", "E": "conflict-exit", "conflict-exit-code": "conflict-exit",
}

var (
	flockGroup = regexp.MustCompile(`^-([nsxe]*)(?:([wE])([\d.].*)?)?$`)
	flagWord   = regexp.MustCompile(`^(--[a-z-]*|-[ap]|-[a-z-]+|-[A-Z]?)`) // Other clients take -aPASSWORD or -pPASSWORD.

	errMisplaced = errors.New("looks like the address of a store, which belongs after --store")
)

// Parse sets the flags of f and returns the other arguments. It takes every spelling of package
// flag, and those of flock. Flags end at "--", and unless anywhere is set also at the first other
// argument.
func Parse(f *flag.FlagSet, args []string, anywhere bool) (rest []string, err error) {
	seen := map[string]string{}
	for len(args) > 0 {
		switch arg := args[0]; {
		case arg == "--":
			return append(rest, args[1:]...), nil
		case len(arg) > 1 && arg[0] == '-':
			if args, err = parseFlag(f, args, seen); err != nil {
				return nil, err
			}
		case anywhere:
			rest, args = append(rest, arg), args[1:]
		default:
			return args, nil
		}
	}
	return rest, nil
}

// ParseOnlyFlags is Parse for a verb that takes no other arguments.
func ParseOnlyFlags(f *flag.FlagSet, args []string) error {
	rest, err := Parse(f, args, false)
	if len(rest) > 0 {
		return errors.New("only flags are expected; the address of a store belongs after --store")
	}
	return err
}

// parseFlag consumes the flag at the start of args.
func parseFlag(f *flag.FlagSet, args []string, seen map[string]string) ([]string, error) {
	arg, rest := args[0], args[1:]
	name, value, hasValue := strings.Cut(strings.TrimPrefix(arg[1:], "-"), "=")
	if long, ok := flockNames[name]; ok && f.Lookup(name) == nil {
		name = long
	}
	def := f.Lookup(name)
	switch {
	case arg == "-h" && slices.Index(rest, "--") > 1 && !strings.HasPrefix(rest[0], "-"):
		return nil, errors.New("-h asks for help; a host belongs after --store")
	case name == "h" || name == "help":
		return nil, flag.ErrHelp
	case def == nil && len(arg) > 2 && flockGroup.MatchString(arg):
		return append(splitGroup(arg), rest...), nil
	case def == nil:
		name = strings.TrimLeft(flagWord.FindString(arg), "-")
		if !hasValue { // The next argument may not belong to an unknown flag, so the flag counts as a switch.
			value = "true"
		}
		return nil, fmt.Errorf("flag provided but not defined: -%s%s", name, advice.Spelling(name, url.Values{name: {value}}))
	case hasValue:
	case IsSwitch(def):
		value = "true"
	case len(rest) == 0:
		return nil, fmt.Errorf("--%s needs a value", name)
	default:
		value, rest = rest[0], rest[1:]
	}
	if earlier, ok := seen[name]; ok && earlier != value && def.Usage != URL {
		Warn("--%s is given more than once; the last value counts", name)
	}
	seen[name] = value
	return rest, set(f, def, value)
}

// splitGroup turns -xw5 into -x -w 5.
func splitGroup(arg string) (args []string) {
	m := flockGroup.FindStringSubmatch(arg)
	for _, letter := range m[1] + m[2] {
		args = append(args, "-"+string(letter))
	}
	if m[3] != "" {
		args = append(args, m[3])
	}
	return args
}

func set(f *flag.FlagSet, def *flag.Flag, value string) error {
	switch {
	case def.Usage == URL:
		return f.Set(def.Name, value)
	case secretURL.MatchString(value), def.Usage == "" && Mask(value) != value:
		return fmt.Errorf("the value of --%s %w", def.Name, errMisplaced)
	case def.Usage == Verbatim:
		Hide(value)
		warnOfPadding("--"+def.Name, value)
	default:
		value = Clean(value)
	}
	switch {
	case value != "":
	case def.Usage == File, def.Name == "schema":
		return fmt.Errorf("--%s is empty; is a variable unset?", def.Name)
	case def.Usage == Verbatim: // An empty --prefix overrides its variable.
		Warn("--%s is empty, so the default applies; is a variable unset?", def.Name)
	}
	err := f.Set(def.Name, value)
	switch _, builtIn := def.Value.(flag.Getter); {
	case err == nil:
		return nil
	case IsSwitch(def):
		err = errors.New("want true or false")
	case builtIn: // Package flag says only "parse error".
		err = errors.New("want a whole number")
	}
	return fmt.Errorf("--%s %q: %w", def.Name, value, err)
}

// CheckVariable applies the rules of a [Verbatim] flag to the variable that stands in for it.
func CheckVariable(name, value string) error {
	if secretURL.MatchString(value) {
		return fmt.Errorf("the value of %s %w", name, errMisplaced)
	}
	warnOfPadding(name, value)
	return nil
}

// IsSwitch reports whether a flag needs no value.
func IsSwitch(def *flag.Flag) bool {
	b, ok := def.Value.(interface{ IsBoolFlag() bool })
	return ok && b.IsBoolFlag()
}

// Given returns the names of the flags that were set.
func Given(f *flag.FlagSet) map[string]bool {
	given := map[string]bool{}
	f.Visit(func(def *flag.Flag) { given[def.Name] = true })
	return given
}

// Explain answers a command line that is wrong or asks for help, and returns the exit code.
func Explain(verb, usage string, err error) int {
	if errors.Is(err, flag.ErrHelp) {
		fmt.Print(usage)
		return OK
	}
	return Fail(os.Stderr, Usage, `%s: %v (see "holdfast help %[1]s")`, verb, err)
}

// Package mutate breaks the library on purpose, one rule at a time, to see whether the tests notice.
// It changes no file: the go command is given an overlay with other contents. README.md describes
// how to write a mutant.
package mutate

import (
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
)

//go:embed mutants/*.txt
var files embed.FS

// Mutant is the library with one rule broken.
type Mutant struct {
	Name, Rule string
	// Test is the directory of the package that must notice, followed by arguments for go test.
	// It is empty in the control group of the fault suite, which that suite must notice.
	Test  []string
	edits []edit
}

// edit replaces the only occurrence of some lines in a file.
type edit struct {
	file            string
	search, replace []string
}

// All returns the mutants in the directory mutants.
func All() ([]Mutant, error) {
	names, err := fs.Glob(files, "mutants/*.txt")
	if err != nil {
		return nil, err
	}
	var texts []string
	for _, name := range names {
		text, err := files.ReadFile(name)
		if err != nil {
			return nil, err
		}
		texts = append(texts, string(text))
	}
	return Parse(strings.Join(texts, "\n\n"))
}

// Parse reads mutants that are separated by empty lines.
func Parse(text string) (all []Mutant, err error) {
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		if paragraph = strings.Trim(paragraph, "\n"); paragraph == "" {
			continue
		}
		m, err := parseOne(paragraph)
		if err != nil {
			return nil, fmt.Errorf("mutate: %w in:\n%s", err, paragraph)
		}
		if slices.ContainsFunc(all, func(other Mutant) bool { return other.Name == m.Name }) {
			return nil, fmt.Errorf("mutate: two mutants are named %s", m.Name)
		}
		all = append(all, m)
	}
	return all, nil
}

func parseOne(paragraph string) (m Mutant, err error) {
	for line := range strings.SplitSeq(paragraph, "\n") {
		key, value, _ := strings.Cut(line, " ")
		switch last := len(m.edits) - 1; {
		case key == "name:" && m.Name == "":
			m.Name = value
		case key == "rule:":
			m.Rule = value
		case key == "test:":
			m.Test = strings.Fields(value)
		case key == "file:":
			m.edits = append(m.edits, edit{file: value})
		case key == "-" && last >= 0:
			m.edits[last].search = append(m.edits[last].search, value)
		case key == "+" && last >= 0:
			m.edits[last].replace = append(m.edits[last].replace, value)
		default:
			return m, fmt.Errorf("unexpected line %q", line)
		}
	}
	if m.Name == "" || m.Rule == "" || len(m.edits) == 0 {
		return m, errors.New("missing name, rule or file")
	}
	return m, nil
}

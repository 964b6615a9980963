package lockpage

import (
	"strings"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/optional"
)

// target says how the commands on the page reach the store.
type target struct {
	kind        string // empty if the store is unknown or unreachable
	unreachable bool
	flags       []string
	setup       string                  // what the reader has to do first, with a leading space
	breaks      optional.BreakCommander // nil if the store has no command of its own
}

// targetOf takes nil for a page that was not given its store.
func targetOf(s guard.Store) (t target) {
	const setup = " First set HOLDFAST_STORE to "
	if s == nil {
		return target{setup: setup + "the store’s URL, and add its --prefix or --schema: without lockpage.Store the page does not know them."}
	}
	t.breaks, _ = guard.As[optional.BreakCommander](s)
	var urls, flags []string
	if l, ok := guard.As[optional.CommandTargeter](s); ok {
		t.kind, urls, flags = l.CommandTarget()
	}
	for _, u := range urls {
		t.flags = append(t.flags, "--store", u)
	}
	t.flags = append(t.flags, flags...)
	switch {
	case t.kind == "":
		t.unreachable = true
	case t.kind == optional.DemoTarget:
		t.setup = " This is an example: no command can reach the demo, which keeps its locks in memory."
	case len(urls) > 0:
	case t.kind == "Redlock":
		t.setup = setup + "the URLs of all servers of the Redlock, separated by commas."
	case t.kind == "etcd":
		t.setup = setup + "the URL of etcd, and use the build of holdfast that includes etcd."
	default:
		t.setup = setup + "the URL of " + t.kind + "."
	}
	return t
}

// advise returns the advice to run a line of the holdfast command.
func (t target) advise(what, line, why string) advice {
	return advice{What: what, Command: line, Why: why + t.setup, IsExample: t.kind == optional.DemoTarget}
}

// breakCommand returns the store's own command, or "" if it has none that survives being pasted.
func (t target) breakCommand(name string, token fence.Token) string {
	// What a backslash means in SQL depends on the session's standard_conforming_strings.
	if t.breaks == nil || strings.ContainsFunc(name, unseen) || strings.Contains(name, `\`) {
		return ""
	}
	line := t.breaks.BreakCommand(name, token)
	if line != "" && t.kind == "PostgreSQL" {
		line += ";" // psql waits for it.
	}
	return line
}

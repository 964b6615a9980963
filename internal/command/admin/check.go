// Package admin is "holdfast check" and "holdfast schema", which prepare a server for locks.
package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/advice"
	"github.com/holdfast-go/holdfast/internal/command/cli"
	"github.com/holdfast-go/holdfast/internal/command/stores"
)

const checkUsage = `usage: holdfast check [flags]

Says whether a store is fit for locks, and what to change. It takes a lock with a name
of its own, and looks at version, rights, eviction, persistence, replicas, clock,
schema and encoding, as far as the store has them. On a database it also tries to
write to the table of fences, and rolls that back. Trouble with that table is a note,
which changes no exit code.

Flags:
  --json            one object per finding: status, server, topic, text, advice, error
  --strict          exit with 1 after a warning, too
  --fence-table T   default holdfast_fence, in --schema if that is given

Exit codes:
  0    the store is fit, perhaps with warnings
  1    it is not
  64   wrong usage
  69   there is no connection to it
` + stores.Help

type checkOptions struct {
	store        stores.Config
	json, strict bool
	fenceTable   string
}

func (o *checkOptions) flags() *flag.FlagSet {
	f := new(flag.FlagSet)
	o.store.Flags(f)
	f.BoolVar(&o.json, "json", false, "")
	f.BoolVar(&o.strict, "strict", false, "")
	f.StringVar(&o.fenceTable, "fence-table", defaultFenceTable, "")
	return f
}

// CheckFlags returns the flags of "holdfast check".
func CheckFlags() *flag.FlagSet { return new(checkOptions).flags() }

// Check runs "holdfast check" with args and returns the exit code.
func Check(args []string) int {
	var o checkOptions
	flags := o.flags()
	if err := cli.ParseOnlyFlags(flags, args); err != nil {
		return cli.Explain("check", checkUsage, err)
	}
	store, err := stores.Open(o.store)
	if err != nil {
		return cli.Fail(os.Stderr, cli.Usage, "check: %v", err)
	}
	defer store.Close()
	fences, err := o.newFenceCheck(store, cli.Given(flags)["fence-table"])
	if err != nil {
		return cli.Fail(os.Stderr, cli.Usage, "check: %v", err)
	}
	ctx, stop := cli.Interruptible(context.Background())
	defer stop()
	ctx, cancel := context.WithTimeoutCause(ctx, 30*time.Second, errors.New("no answer within 30 s"))
	defer cancel()
	checker, _ := guard.As[guard.Checker](store.Locks)
	found := checker.Diagnose(ctx)
	lines := make([]finding, 0, len(found)+1)
	for _, f := range found {
		lines = append(lines, describe(f))
	}
	if fences != nil && reached(found) {
		lines = append(lines, fences.run(ctx)...)
	}
	if code, interrupted := cli.Interrupted(ctx); interrupted {
		return code
	}
	for _, line := range lines {
		if err := line.write(o.json); err != nil {
			return cli.Fail(os.Stderr, cli.Failed, "check: %v", err)
		}
	}
	return o.conclude(found)
}

// reached reports whether any server has answered.
func reached(found guard.Findings) bool {
	return slices.ContainsFunc(found, func(f guard.Finding) bool { return f.Err == nil || f.Topic != "connection" })
}

// conclude prints the verdict on the store, and returns the exit code.
func (o *checkOptions) conclude(found guard.Findings) int {
	warned := slices.ContainsFunc(found, func(f guard.Finding) bool { return f.Advice != "" })
	switch {
	case !reached(found):
		return cli.Fail(os.Stderr, cli.Unavailable, "check: the store could not be examined")
	case found.Err() != nil:
		return cli.Fail(os.Stderr, cli.Failed, "check: the store is not fit for locks")
	case warned && o.strict:
		return cli.Fail(os.Stderr, cli.Failed, "check: there are warnings")
	case !o.json:
		fmt.Println("The store is fit for locks.")
	}
	return cli.OK
}

type finding struct {
	Status string `json:"status"`
	Server string `json:"server"`
	Topic  string `json:"topic"`
	Text   string `json:"text"`
	Advice string `json:"advice"`
	Error  string `json:"error"`
}

// describe moves the advice that an error contains to the finding's own field.
func describe(f guard.Finding) finding {
	clean := func(s string) string { return cli.Plain(strings.Join(strings.Fields(cli.Redact(s)), " ")) }
	d := finding{Status: "ok", Server: clean(f.Server), Topic: f.Topic, Text: clean(f.Text), Advice: clean(f.Advice)}
	if f.Err != nil {
		d.Status, d.Error = "error", clean(f.Err.Error())
	} else if f.Advice != "" {
		d.Status = "warning"
	}
	if cure, ok := errors.AsType[advice.Text](f.Err); ok {
		if before, after, found := strings.Cut(d.Error, cure.Error()+": "); found {
			d.Advice, d.Error = cmp.Or(d.Advice, cure.Error()), before+after
		}
	}
	return d
}

func (f finding) write(asJSON bool) error {
	if asJSON {
		return json.NewEncoder(os.Stdout).Encode(f)
	}
	lines := []string{fmt.Sprintf("%-7s  %-11s  %s", f.Status, f.Topic, strings.TrimPrefix(f.Server+": "+f.Text, ": "))}
	for _, more := range []string{f.Error, f.Advice} {
		if more != "" {
			lines = append(lines, fmt.Sprintf("%22s%s", "", more))
		}
	}
	_, err := fmt.Println(strings.Join(lines, "\n"))
	return err
}

// Package against compares two commits. The bench of each is a program of its own,
// and the two take turns.
package against

import (
	"context"
	"log"
	"os"

	"github.com/holdfast-go/holdfast/internal/bench/report"
)

// Run builds the bench of another commit, starts it and this program, both with
// args, and lets them take turns. It returns what they have measured, the other
// commit first.
func Run(ctx context.Context, commit string, args []string) ([]report.Side, error) {
	dir, err := os.MkdirTemp("", "holdfast-bench-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	old, err := run(ctx, ".", "git", "describe", "--always", "--exclude=*", commit)
	if err != nil {
		return nil, err
	}
	now, err := run(ctx, ".", "git", "describe", "--always", "--exclude=*", "--dirty")
	if err != nil {
		return nil, err
	}
	log.Printf("building the bench of %s", old)
	program, err := build(ctx, old, dir)
	if err != nil {
		return nil, err
	}
	a, err := start(ctx, old, program, args)
	if err != nil {
		return nil, err
	}
	defer a.end()
	b, err := start(ctx, now, "", args)
	if err != nil {
		return nil, err
	}
	defer b.end()
	if err := alternate(a, b); err != nil {
		return nil, err
	}
	return []report.Side{{Commit: old, Results: a.Results}, {Commit: now, Results: b.Results}}, nil
}

// alternate lets both measure in turn until they are done. Who goes first changes
// each time.
func alternate(a, b *side) error {
	for !a.Done {
		if err := a.turn(); err != nil {
			return err
		}
		if err := b.turn(); err != nil {
			return err
		}
		a, b = b, a
	}
	return nil
}

// Package against compares two commits. The bench of each is a program of its own,
// and the two take turns.
package against

import (
	"context"
	"log"
	"os"

	"github.com/holdfast-go/holdfast/internal/bench/report"
)

// Pair is the bench of another commit and this program.
type Pair struct {
	old, now string // the commits
	dir      string
	program  string // of the old commit, in dir
}

// Build builds the bench of another commit. The caller closes the Pair.
func Build(ctx context.Context, commit string) (*Pair, error) {
	old, err := run(ctx, ".", "git", "describe", "--always", "--exclude=*", commit)
	if err != nil {
		return nil, err
	}
	now, err := run(ctx, ".", "git", "describe", "--always", "--exclude=*", "--dirty")
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "holdfast-bench-")
	if err != nil {
		return nil, err
	}
	p := &Pair{old: old, now: now, dir: dir}
	log.Printf("building the bench of %s", old)
	if p.program, err = build(ctx, old, dir); err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// Close removes what was built.
func (p *Pair) Close() { _ = os.RemoveAll(p.dir) }

// Run starts both programs with args, and lets them take turns. It returns what they
// have measured, the other commit first.
func (p *Pair) Run(ctx context.Context, args []string) ([]report.Side, error) {
	a, err := start(ctx, p.old, p.program, args)
	if err != nil {
		return nil, err
	}
	defer a.end()
	b, err := start(ctx, p.now, "", args)
	if err != nil {
		return nil, err
	}
	defer b.end()
	if err := alternate(a, b); err != nil {
		return nil, err
	}
	return []report.Side{{Commit: p.old, Results: a.Results}, {Commit: p.now, Results: b.Results}}, nil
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

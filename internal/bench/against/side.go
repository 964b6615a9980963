package against

import (
	"bufio"
	"context"
	"encoding/gob"
	"fmt"
	"io"
	"os"

	"github.com/holdfast-go/holdfast/internal/bench/work"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// env names its commit to a program that Run starts.
const env = "HOLDFAST_BENCH_COMMIT"

// Commit is that of this program if Run has started it, which then calls Answer.
// Otherwise it is empty.
func Commit() string { return os.Getenv(env) }

// message is what a program says: an empty one whenever it waits for its turn, and
// its results at the end.
type message struct {
	Done    bool
	Results []work.Result
}

// Answer tells Run what measure returns. Before each repetition measure calls wait,
// which returns when it is this program's turn, or false if Run is gone.
func Answer(in io.Reader, out io.Writer, measure func(wait func() bool) ([]work.Result, error)) error {
	heard, say := bufio.NewReader(in), gob.NewEncoder(out)
	results, err := measure(func() bool {
		if say.Encode(message{}) != nil {
			return false
		}
		_, err := heard.ReadString('\n')
		return err == nil
	})
	if err != nil {
		return err
	}
	return say.Encode(message{Done: true, Results: results})
}

// side is Run's end of one of the two programs, with what it has said last.
type side struct {
	message

	commit string
	child  *proc.Child
	in     io.Writer
	out    *gob.Decoder
}

// start returns when the program, or else this one, waits for its first turn.
func start(ctx context.Context, commit, program string, args []string) (*side, error) {
	child, err := proc.Spawn(proc.Command{Path: program, Args: args, Env: []string{env + "=" + commit}, Stderr: os.Stderr})
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, child.Kill)
	s := &side{commit: commit, child: child, in: child.In, out: gob.NewDecoder(child.Out)}
	if err := s.hear(); err != nil {
		s.end()
		return nil, err
	}
	return s, nil
}

// turn returns when the program has measured once more.
func (s *side) turn() error {
	_, _ = fmt.Fprintln(s.in) // if the program is gone, hear tells
	return s.hear()
}

func (s *side) hear() error {
	if err := s.out.Decode(&s.message); err != nil {
		return fmt.Errorf("the bench of %s ended early: %w", s.commit, err)
	}
	return nil
}

// end lets the program stop its servers and end.
func (s *side) end() { _ = s.child.Wait() }

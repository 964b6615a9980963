package work

import (
	"bufio"
	"encoding/gob"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/holdfast-go/holdfast/internal/bench/contest"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// childEnv carries a job to a process of this very program.
const childEnv = "HOLDFAST_BENCH_JOB"

// job is what a child does: wait for a lock again and again, hold many, or be a link.
type job struct {
	Contestant string
	Env        contest.Env
	Shape      Shape
	Dur        time.Duration
	LinkTo     string // If it is set, the child is a link to this server.
}

// report is what a child says: one once it is ready, and one at its end.
type report struct {
	Err     string
	Addr    string // A link that is ready listens here.
	Metrics Metrics
	Turns   [][]turnOf // by goroutine
}

// turnOf is one acquisition, in ns of the machine's monotonic clock, which all
// processes share.
type turnOf struct{ Asked, In, Out int64 }

// Child does the work of a child process and ends it. In any other process it
// returns at once: call it first in main.
func Child() {
	text, is := os.LookupEnv(childEnv)
	if !is {
		return
	}
	var j job
	say := gob.NewEncoder(os.Stdout)
	heard := bufio.NewReader(os.Stdin)
	err := json.Unmarshal([]byte(text), &j)
	begin := func() error {
		if err := say.Encode(report{}); err != nil {
			return err
		}
		// The parent says go; an error means that it is gone.
		_, err := heard.ReadString('\n')
		return err
	}
	var out report
	if err == nil && j.LinkTo != "" {
		err = j.serveLink(say, heard)
	} else if err == nil {
		out, err = j.do(begin)
	}
	if err != nil {
		out.Err = err.Error()
	}
	if say.Encode(out) != nil {
		os.Exit(1)
	}
	os.Exit(0)
}

func (j job) do(begin func() error) (report, error) {
	c, ok := contest.Find(j.Contestant)
	if !ok {
		return report{}, fmt.Errorf("no contestant %q", j.Contestant)
	}
	s, err := start(c, j.Env)
	if err != nil {
		return report{}, err
	}
	if j.Shape.Leases > 0 {
		return j.hold(s, begin)
	}
	return j.contend(s, begin)
}

// child is the parent's side.
type child struct {
	*proc.Child

	out   *gob.Decoder
	ready report
}

// spawn starts a child and returns once it is ready.
func spawn(j job, within time.Duration) (*child, error) {
	text, err := json.Marshal(j)
	if err != nil {
		return nil, err
	}
	process, err := proc.Spawn(proc.Command{Env: []string{childEnv + "=" + string(text)}, Stderr: os.Stderr})
	if err != nil {
		return nil, err
	}
	c := &child{Child: process, out: gob.NewDecoder(process.Out)}
	if c.ready, err = c.hear(within); err != nil {
		c.Kill()
		return nil, fmt.Errorf("not ready: %w", err)
	}
	return c, nil
}

// hear returns what the child says next, and the error in that. A child that says nothing is ended.
func (c *child) hear(within time.Duration) (r report, err error) {
	defer time.AfterFunc(within, c.Kill).Stop()
	if err = c.out.Decode(&r); err == nil && r.Err != "" {
		err = fmt.Errorf("child: %s", r.Err)
	}
	return r, err
}

func (c *child) begin() { _, _ = fmt.Fprintln(c.In, "go") }

// result is what the child reports.
func (c *child) result(within time.Duration) (report, error) {
	defer c.Kill()
	return c.hear(within)
}

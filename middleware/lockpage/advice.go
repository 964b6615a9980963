package lockpage

import (
	"fmt"

	"github.com/holdfast-go/holdfast/guard/job"
)

// advice is something that the reader can do.
type advice struct {
	What, Command, Why string
	IsExample          bool // The command cannot reach the store.
}

// offer is the advice to run the holdfast command on a name, or nothing if that cannot work.
func (s *snapshot) offer(what, why, verb, name string, flags ...string) []advice {
	if s.hidden || s.target.unreachable {
		return nil
	}
	return []advice{s.target.advise(what, command(verb, name, append(flags, s.target.flags...)), why)}
}

// takeAway says how to end one grant, if its token is known.
func (s *snapshot) takeAway(l *seen, why string) []advice {
	const what = "Take the lock away"
	token := l.holder().token
	if s.hidden || token == 0 {
		return nil
	}
	if own := s.target.breakCommand(l.name, token); own != "" {
		return []advice{{What: what, Command: own, Why: why}}
	}
	if s.target.unreachable {
		return []advice{{What: what, Why: fmt.Sprintf("The holdfast command cannot reach this store. In Go, call its Break method with token %d. %s", token, why)}}
	}
	return s.offer(what, why, "unlock", l.name, "--token", fmt.Sprintf("%d", token))
}

// forget is the command that deletes a job's record, in the states where that helps.
func (s *snapshot) forget(e *jobEntry) []advice {
	running := e.Last().State == job.Running
	if running || e.State != job.Overdue && e.State != job.Future {
		return nil
	}
	return s.offer("Forget the job", "Deletes its record and history. A replica that still runs the job starts a new record.", "jobs --forget", e.stored)
}

// firstLock says how to make a lock appear on an empty page.
func (s *snapshot) firstLock() []advice {
	steps := []advice{{
		What: "From your code", Command: `guard.Do(ctx, locks.Name("hello"), work)`,
		Why: "If that has run and nothing shows here: is guard.Observe(page) among the options of guard.New?",
	}}
	if s.hidden || s.target.kind == "" { // The page would not see another process.
		return steps
	}
	return append(steps, s.target.advise("From a terminal", "holdfast run"+shellWords(s.target.flags...)+" hello -- sleep 60",
		"Run it in two terminals: one holds, one waits. What other processes do shows here within half a minute."))
}

//go:build unix

package run

import (
	"fmt"
	"strings"
	"syscall"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/internal/command/cli"
	"github.com/holdfast-go/holdfast/internal/timers"
)

const (
	maxMargin  = 5 * time.Second
	killAgain  = 20 * time.Millisecond // while something is left to kill
	leftBehind = time.Second           // what outlives the command for longer is worth a word
)

// lease is what the command's lock is to its supervisor.
type lease struct {
	name  string
	token fence.Token
	lost  <-chan struct{}
	until func() time.Time // when it ends if it is not renewed
}

// supervisor sees to it that nothing of the command outlives the lease.
type supervisor struct {
	lease
	verb   string
	margin time.Duration // before the lease's end the command is told to end
	cmd    *command
	lostAt time.Time // when the lease was found lost
	told   bool      // the command was told to end
	killed bool

	limit    time.Duration // of --timeout, or zero
	overtime error         // It is set once the limit has passed.
	leftover func(processes string)
}

// run returns when nothing is left of the command. It never waits for whoever reads our stderr:
// Ctrl-S would keep a command at work without its lock.
func (s *supervisor) run() {
	lost, ended := s.lost, s.cmd.ended
	var left, limit <-chan time.Time
	if s.limit > 0 {
		limit = timers.After(s.limit)
	}
	for {
		next := timers.After(s.enforce())
		select {
		case <-s.cmd.gone:
			return
		case <-ended:
			ended, left = nil, time.After(leftBehind)
		case <-left:
			if living := s.cmd.living(); living != "" {
				go warn(s.verb, "the command has ended; the lock %q is held until these have, too: %s", s.name, living)
				s.leftover(living)
			}
		case <-limit:
			limit = timers.After(s.timeOut(ended == nil))
		case <-lost:
			lost, s.lostAt = nil, time.Now()
		case <-next:
		}
	}
}

// timeOut asks all processes to end, and kills them from its second call on. It returns when to call it again.
func (s *supervisor) timeOut(commandEnded bool) time.Duration {
	if s.overtime != nil {
		s.cmd.signalAll(syscall.SIGKILL)
		return killAgain
	}
	s.overtime = fmt.Errorf("%w after %v", errTimeout, s.limit)
	if commandEnded {
		code, _ := s.cmd.result()
		s.overtime = fmt.Errorf("%w: the command had ended with %d, but left behind %s", s.overtime, code, s.cmd.living())
	}
	s.cmd.signalAll(syscall.SIGTERM)
	return maxMargin
}

// living names what is left of the command.
func (c *command) living() string {
	var names []string
	for _, p := range c.family() {
		if !p.dead && !c.isHelper(p.pid) {
			names = append(names, fmt.Sprintf("%s (%d)", cli.Plain(p.name), p.pid))
		}
	}
	return strings.Join(names, ", ")
}

// deadline is when the command is killed: ahead of the lease's local end by half of the margin,
// since a busy machine takes its time to run us and to end many processes; and one margin
// after a lease was found lost, since somebody else may be at work already.
func (s *supervisor) deadline() time.Time {
	d := s.until().Add(-s.margin / 2)
	if given := s.lostAt.Add(s.margin); !s.lostAt.IsZero() && given.Before(d) {
		return given
	}
	return d
}

// enforce does to the command what the time asks for, and returns when to look again. The
// lease may have been renewed since the last look.
func (s *supervisor) enforce() time.Duration {
	now, deadline := time.Now(), s.deadline()
	stop := s.until().Add(-s.margin)
	switch {
	case !now.Before(deadline):
		if !s.killed {
			s.told, s.killed = true, true
			go warn(s.verb, "the lease on %q has ended: killing the command", s.name)
		}
		s.cmd.signalAll(syscall.SIGKILL)
		return killAgain
	case s.told:
		return deadline.Sub(now)
	case !s.lostAt.IsZero(), !now.Before(stop):
		s.told = true
		why := "cannot be renewed"
		if !s.lostAt.IsZero() {
			why = "is lost"
		}
		go warn(s.verb, "the lease on %q %s: the command must end within %v", s.name, why, deadline.Sub(now).Round(time.Millisecond))
		s.cmd.signalAll(syscall.SIGTERM)
		return deadline.Sub(now)
	}
	return stop.Sub(now)
}

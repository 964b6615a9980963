package keep

import (
	"fmt"
	"strings"

	"github.com/holdfast-go/holdfast/internal/lab/model/explore"
)

const maxProcesses = 3

type state struct {
	left    uint8 // of the lease at the server; 0 if the name is free
	waited  uint8 // 1 + ticks since another was refused; 0 if nobody was
	mark    uint8
	top     uint8 // highest token of all works
	process [maxProcesses]process
}

type process struct {
	phase phase
	owns  bool  // the lease at the server is its own
	until uint8 // left of the lease by the local clock
	sent  uint8 // left of it once the request on its way is confirmed; 0 is none
	last  uint8 // token of the last work
	limit uint8 // highest token that may be used
	told  bool  // that others wait
	long  bool  // the work has asked for more time
	again bool  // a short renewal was executed, and may be once more
}

type phase uint8

const (
	away phase = iota
	asking
	working
	renewing // after its work, to keep the lease
	idle     // keeps it
)

// settle moves all tokens so that the mark is at origin.
func (s *state) settle(origin uint8) {
	by := s.mark - origin
	s.mark = origin
	s.top -= min(by, s.top)
	for i := range s.process {
		p := &s.process[i]
		p.last -= min(by, p.last)
		p.limit -= min(by, p.limit)
	}
}

// free ends the lease at the server.
func (s *state) free() {
	s.left, s.waited = 0, 0
	for i := range s.process {
		s.process[i].owns = false
	}
}

func (m *model) tick(s *state, out explore.Emit[state]) {
	t := *s
	if t.left -= min(1, t.left); t.left == 0 {
		t.free()
	}
	if t.waited > 0 {
		t.waited = min(t.waited+1, m.patience()+1)
	}
	for i := range t.process {
		p := &t.process[i]
		p.until -= min(1, p.until)
		p.sent -= min(1, p.sent)
		waits := m.AnswerAfterEnd && p.phase == renewing && p.sent > 0
		if p.phase >= working && p.until == 0 && !waits {
			*p = process{} // a work is told so
		}
	}
	out(&t, "", "tick")
}

// patience is the highest waited at which a kept lease may still be used.
func (m *model) patience() uint8 { return 1 + m.Short - m.Spare }

func letter(i int) rune { return 'A' + rune(i) }

func (m *model) show(s *state) string {
	var b strings.Builder
	fmt.Fprintf(&b, "lease %d, waited %d", s.left, s.waited)
	for i, p := range s.process[:m.Processes] {
		fmt.Fprintf(&b, "; %c %s", letter(i), [...]string{"away", "asks", "works", "renews", "idle"}[p.phase])
		if p.phase >= working {
			fmt.Fprintf(&b, " for %d, token %+d of %+d", p.until, int(p.last)-int(s.mark), int(p.limit)-int(s.mark))
		}
	}
	return b.String()
}

package keep

import (
	"fmt"

	"github.com/holdfast-go/holdfast/internal/lab/model/explore"
)

// send sends a request for the name, or for more time while the work runs.
func (m *model) send(s *state, i int, out explore.Emit[state]) {
	t := *s
	p := &t.process[i]
	switch {
	case p.sent > 0 || p.phase > working:
	case p.phase == working:
		p.sent, p.long = m.Long, true
		out(&t, "", "%c renews while it works", letter(i))
	default:
		p.phase, p.sent = asking, m.Short
		out(&t, "", "%c asks", letter(i))
	}
}

// rest ends a work and keeps the lease, at once or by a renewal.
func (m *model) rest(s *state, i int, out explore.Emit[state]) {
	p := s.process[i]
	if p.phase == working && !p.long && (!p.told || m.OnlyIdle) {
		t := *s
		t.process[i].phase, t.process[i].sent = renewing, m.Short
		out(&t, "", "%c ends its work and renews", letter(i))
		if m.usable(&p) {
			t = *s
			t.process[i].phase = idle
			out(&t, "", "%c ends its work and keeps the lease", letter(i))
		}
	}
	if p.phase == renewing && m.Unconfirmed && !p.told {
		t := *s
		t.process[i].phase, t.process[i].sent, t.process[i].limit = idle, 0, p.last+m.Add
		out(&t, "", "%c keeps the lease without an answer", letter(i))
	}
}

func (m *model) usable(p *process) bool {
	return p.until >= m.Spare && (p.last < p.limit || m.NoLimit)
}

// use begins a work under a kept lease, without a request.
func (m *model) use(s *state, i int, out explore.Emit[state]) {
	t := *s
	p := &t.process[i]
	if p.phase != idle || !m.usable(p) {
		return
	}
	if p.last++; m.CountAnew {
		p.until = m.Short
	}
	broken := m.begin(&t, i)
	if broken == "" && (p.told || s.waited > m.patience()) {
		broken = fmt.Sprintf("STUCK: %c goes on while others wait", letter(i))
	}
	out(&t, broken, "%c uses the lease again", letter(i))
}

// begin begins a work under the token p.last, and checks what holds for each.
func (m *model) begin(s *state, i int) (broken string) {
	p := &s.process[i]
	p.phase = working
	for j, q := range s.process {
		if j != i && q.phase == working {
			return fmt.Sprintf("ME: %c and %c both work", letter(i), letter(j))
		}
	}
	if p.last <= s.top {
		return fmt.Sprintf("ORDER: %c has no higher token than a work before", letter(i))
	}
	s.top = p.last
	return ""
}

// leave gives the lease back, or gives up waiting for it.
func (m *model) leave(s *state, i int, out explore.Emit[state]) {
	p := s.process[i]
	if p.phase == away {
		return
	}
	t := *s
	t.process[i] = process{}
	out(&t, "", "%c leaves", letter(i))
	if p.owns {
		t.free()
		out(&t, "", "%c leaves, and its release arrives", letter(i))
	}
	if p.owns && p.phase == idle && m.UseReleased {
		t.process[i] = p
		t.process[i].owns = false
		out(&t, "", "the release of %c arrives, which goes on", letter(i))
	}
}

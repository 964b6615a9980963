package keep

import "github.com/holdfast-go/holdfast/internal/lab/model/explore"

// execute lets the server execute the request of process i, which reads the answer.
func (m *model) execute(s *state, i int, out explore.Emit[state]) {
	t := *s
	p := &t.process[i]
	switch {
	case p.sent == 0:
	case p.phase == asking && s.left > 0:
		p.sent, t.waited = 0, max(s.waited, 1)
		out(&t, "", "%c is refused", letter(i))
	case p.phase == asking:
		m.grant(&t, i)
		p.until, p.sent = p.sent, 0
		p.last, p.limit = t.mark, t.mark+m.Block-1
		out(&t, m.begin(&t, i), "%c is granted the name", letter(i))
	case p.owns:
		m.renew(&t, p)
		out(&t, "", "%c's lease is renewed", letter(i))
	}
}

func (m *model) grant(s *state, i int) {
	s.left, s.mark, s.process[i].owns = m.Short, s.mark+m.Block, true
}

// renew extends the lease, and to keep it after the work adds tokens to it.
func (m *model) renew(s *state, p *process) {
	p.until, p.sent = max(p.until, p.sent), 0
	p.told = p.told || s.waited > 0 && !m.Silent
	if p.phase == working {
		m.extend(s, m.Long)
		return
	}
	m.extend(s, m.Short)
	s.mark = max(s.mark, p.last+m.Add)
	p.phase, p.limit, p.again = idle, max(p.limit, p.last+m.Add), true
	if p.told && !m.OnlyIdle {
		*p = process{} // it gives the lease back
	}
}

// extend never shortens a lease: its holder counts on what it was promised before.
func (m *model) extend(s *state, ttl uint8) {
	if s.left < ttl || m.Shorten {
		s.left = ttl
	}
}

// copies lets a second copy of an earlier request arrive.
func (m *model) copies(s *state, i int, out explore.Emit[state]) {
	p := s.process[i]
	t := *s
	switch {
	case p.owns && p.again:
		m.extend(&t, m.Short)
		out(&t, "", "a copy of a short renewal of %c arrives", letter(i))
	case p.phase == renewing && s.left == 0: // only with AnswerAfterEnd
		m.grant(&t, i)
		out(&t, "", "a copy of the request that %c got the name by arrives", letter(i))
	}
}

// hear lets the message arrive that others wait. An idle lease is given back.
func (m *model) hear(s *state, i int, out explore.Emit[state]) {
	p := s.process[i]
	if !p.owns || p.told || s.waited == 0 {
		return
	}
	t := *s
	if t.process[i].told = true; p.phase == idle {
		t.process[i] = process{}
	}
	out(&t, "", "%c hears that others wait", letter(i))
}

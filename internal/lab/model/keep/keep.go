// Package keep models a process that keeps a lease after its work, so that its
// next call for the same name needs no request.
//
// There is one server, and processes that are alike. A request is executed and
// its answer read at any later moment, or never; a short renewal may be executed
// again at any time. Who is refused asks again now and then, or gives up, and a
// free name goes to who asks first. A process that dies is one whose release is
// lost.
//
// Times are what is left of them, and tokens are counted from the mark. So states
// repeat, and the search covers any length of time.
//
// Rules, for each work that begins:
//
//	ME     no other process believes that it works
//	ORDER  its token is above those of all works before
//	STUCK  if it begins without a request, its process was not told that others
//	       wait, and the first of them was refused at most Short-Spare ticks ago
//
// By the last one a process that is never idle gives the name up, even if it
// never hears the message that others wait: its renewals say so, too. Spare and
// the release after a work that was renewed serve only this rule.
//
// Not modelled: late requests for a lease that was given back, and a second copy
// of a longer renewal (both only keep others out); clocks that run at different
// speeds.
package keep

import "github.com/holdfast-go/holdfast/internal/lab/model/explore"

// Config fixes a model. Times are in ticks.
type Config struct {
	Processes int
	Short     uint8 // how long a lease lasts
	Long      uint8 // how long it lasts if it is renewed while the work runs
	Spare     uint8 // what must be left of a kept lease to use it again
	Block     uint8 // tokens of a grant
	Add       uint8 // how far above its last token a process raises the mark to keep a lease

	// Each of these is broken.

	UseReleased    bool // a kept lease is used although its release was sent
	CountAnew      bool // the term counts anew when a kept lease is used
	Shorten        bool // a renewal may shorten the lease
	NoLimit        bool // a kept lease is used more often than it has tokens
	Unconfirmed    bool // the tokens of a renewal count before its answer
	OnlyIdle       bool // who hears of others while it uses the lease goes on
	Silent         bool // renewals do not say that others wait
	AnswerAfterEnd bool // a renewal counts although the lease has ended here
}

type model struct {
	Config
	origin uint8 // the mark of every state
}

func (c Config) run(o explore.Options) explore.Result {
	m := &model{c, c.Block + c.Add}
	return explore.Run(explore.Model[state]{Start: []state{{mark: m.origin}}, Next: m.next, Show: m.show}, o)
}

func (m *model) next(s *state, emit explore.Emit[state]) {
	out := func(to *state, broken, format string, args ...any) {
		to.settle(m.origin)
		emit(to, broken, format, args...)
	}
	m.tick(s, out)
	for i := range m.Processes {
		m.send(s, i, out)
		m.execute(s, i, out)
		m.copies(s, i, out)
		m.hear(s, i, out)
		m.rest(s, i, out)
		m.use(s, i, out)
		m.leave(s, i, out)
	}
}

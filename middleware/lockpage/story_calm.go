package lockpage

import (
	"cmp"
	"slices"
	"time"
)

// calm is the story of a snapshot without known trouble. It gives an all-clear only as far as the page knows.
func calm(s *snapshot) story {
	if s.service.failed > 0 { // One lost answer is no alarm yet, and no all-clear either.
		return tellNoReply(s)
	}
	if undecided := s.undecided(); len(undecided) > 0 {
		return tellUndecided(s, undecided)
	}
	var st story
	switch queues := s.queues(); {
	case s.known == 0 && !s.used && s.jobs.known == 0:
		st = begin(s)
	case s.waiting > 0 || len(queues) > 0:
		st = story{Says: "Nothing looks stuck", Lead: s.waitSentences(queues)}
	default:
		st = story{Says: "Nobody waits", Lead: append(s.heldSentence(), standbySentence(s.standbys)...)}
	}
	if s.doubt != "" {
		st.Says += " in this process"
	}
	st.Lead = append(st.Lead, s.coverageSentence()...)
	return st
}

// undecided returns the locks that may be stuck, for all that the page knows.
func (s *snapshot) undecided() (found []*seen) {
	for i := range s.contended {
		if _, d := s.contended[i].judge(s.now); d != "" {
			found = append(found, &s.contended[i])
		}
	}
	// A queue alone may be one of standbys, above all behind an old hold. It must not hide a real wait.
	slices.SortStableFunc(found, func(a, b *seen) int {
		return cmp.Or(cmp.Compare(b.wanted, a.wanted), cmp.Compare(a.holder().heldFor(s.now), b.holder().heldFor(s.now)))
	})
	return found
}

// queues returns the locks for which other processes are queued. Those of leaders come last.
func (s *snapshot) queues() (found []*seen) {
	for i := range s.contended {
		if len(s.contended[i].queue) > 0 {
			found = append(found, &s.contended[i])
		}
	}
	slices.SortStableFunc(found, func(a, b *seen) int {
		return cmp.Or(trueFirst(a.queueWaits(), b.queueWaits()), cmp.Compare(b.queuedFor(), a.queuedFor()))
	})
	return found
}

// tellUndecided gives the facts about the first of the locks that cannot be judged, and raises no alarm.
func tellUndecided(s *snapshot, undecided []*seen) story {
	l := undecided[0]
	st := story{Name: visible(l.name), Says: " has waiters"}
	if l.holder() != nil && !l.holder().rests {
		st.Lead, st.Bars, st.Note = l.heldSentence(s.now, "."), waitBars(s.now, l), restOfLine(l)
	}
	_, d := l.judge(s.now)
	st.Lead = slices.Concat(st.Lead, l.waitSentences(s.now), notKnown("Whether it is stuck is", d))
	if len(undecided) > 1 {
		var names []string
		for _, other := range undecided[1:] {
			names = append(names, visible(other.name))
		}
		st.Lead = append(st.Lead, say(" The page cannot judge * either.", firstOf(names))...)
	}
	if s.waiting > l.waiting {
		st.Lead = append(st.Lead, say(" On all locks,")...)
		st.Lead = append(st.Lead, waitingSentence(s.waiting, s.longest)...)
	}
	st.Lead = append(st.Lead, s.coverageSentence()...)
	return st
}

// waitSentences say who waits, on all locks.
func (s *snapshot) waitSentences(queues []*seen) (words []word) {
	if s.waiting > 0 {
		words = waitingSentence(s.waiting, s.longest)
	}
	if s.waiting > 0 && len(s.classes) > 1 && s.classes[0].label != "" {
		words = append(words, say(" In the last 5 minutes most of the waiting was for *.", s.classes[0].label)...)
	}
	if len(queues) > 0 {
		words = append(words, queues[0].queueSentence(queues[0].name)...)
	}
	if more := len(queues) - 1; more > 0 {
		words = append(words, say(" "+number(more)+" more "+plural(more, "lock has", "locks have")+" a queue.")...)
	}
	return append(words, standbySentence(s.standbys)...)
}

// heldSentence counts the locks that are known to be held.
func (s *snapshot) heldSentence() []word {
	text := count(s.held, "lock") + plural(s.held, " is held", " are held")
	switch {
	case s.held == 0 && s.doubt != "":
		return say("This process holds no lock.")
	case s.held == 0:
		return say("No lock is held.")
	case s.doubt != "":
		text = "As far as the page knows, " + text
	}
	if !s.undated {
		text += plural(s.held, ", for ", ", the longest for ") + brief(s.oldest)
	}
	return say(text + ".")
}

// coverageSentence says what the page does not know of other processes, or how old its knowledge is.
func (s *snapshot) coverageSentence() []word {
	if s.doubt != "" {
		return notKnown("Whether anybody else waits is", s.doubt)
	}
	if age := s.now.Sub(s.scanned); age > recent+lookEvery {
		return say(" The store was last searched for held locks " + brief(age) + " ago.")
	}
	return nil
}

// begin helps those who see the page for the first time.
func begin(s *snapshot) story {
	lead := "Nothing in this process has asked for a lock since this page was made, " + brief(s.now.Sub(s.start)) + " ago."
	if s.doubt == "" {
		lead += " The lock store answers, and nobody holds a lock there."
	}
	return story{Says: "No lock yet", Lead: say(lead), Do: s.firstLock()}
}

func waitingSentence(calls int, longest time.Duration) []word {
	return say(" * "+plural(calls, "waits", "wait, the longest")+" for "+brief(longest)+".", count(calls, "call"))
}

func standbySentence(calls int) []word {
	if calls == 0 {
		return nil
	}
	return say(" This process is a standby for " + count(calls, "lock") + ".")
}

// notKnown completes a sentence that begins with its subject and verb.
func notKnown(subject string, d doubt) []word {
	return say(" " + subject + " not known: " + string(d) + ".")
}

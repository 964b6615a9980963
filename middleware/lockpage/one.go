package lockpage

import (
	"slices"
	"strings"
	"time"
)

// tellOne is the story of the page of one lock.
func tellOne(s *snapshot, l *seen) story {
	var st story
	switch trouble, _ := l.judge(s.now); trouble {
	case stuck:
		st = tellStuck(s, l)
		st.Alert = true
	case loops:
		st = tellLoop(s, l)
		st.Alert = true
	case fine, runsOn, noReply:
		st = tellUntroubled(s, l)
	}
	st.Facts, st.Past = append(st.Facts, l.facts()...), pastBars(s, l)
	switch {
	case s.jobs.one == nil:
		st.addRun(l.currentRun(), s.now)
		st.addEarlierRun(l.earlier, s.now)
	case !st.Alert:
		about := tellJob(s.jobs.one, s.now)
		st.Do = append(st.Do, s.forget(s.jobs.one)...)
		st.Facts, st.Past = about.Facts, nil // The history of runs replaces that of calls.
		if about.Says != "" || s.hidden {    // The holder of a hidden name is not known.
			st.Alert, st.Says, st.Lead = about.Alert, about.Says, about.Lead
		}
	}
	return st
}

// tellUntroubled says who holds a lock and who waits, and what is not known of it.
func tellUntroubled(s *snapshot, l *seen) story {
	st := story{Name: visible(l.name), Lead: slices.Concat(l.holderSentence(s), l.waitSentences(s.now), l.doubtSentences(s))}
	if len(l.queue) > 0 {
		st.Note = "Waiting elsewhere: " + l.others() + "."
	}
	if len(l.holders) > 1 && l.doubt == "" {
		st.Bars, st.Note = waitBars(s.now, l), restOfLine(l)
	}
	if !l.unknown {
		st.Do = s.offer("Follow it in a terminal", "Prints each change of holder, in all processes.", "watch", l.name)
	}
	return st
}

// holderSentence says who holds the lock.
func (l *seen) holderSentence(s *snapshot) []word {
	g, run := l.holder(), l.currentRun()
	hasRecord := l.run != nil || s.jobs.one != nil || s.jobs.err != nil
	by, _, other := l.state(s.now)
	switch {
	case l.doubt != "" && !l.isInTurns(s.now):
		return l.lastSeenSentence(s.now)
	case l.unknown && !hasRecord:
		return say("Nothing is known of this name: the store has no holder for it, and the page has seen no call. Check its spelling.")
	case other != "":
		return say(strings.ToUpper(other[:1]) + other[1:] + ".")
	case run != nil && run.Vanished():
		return say("Reserved by a run on * that has stopped reporting.", by)
	case len(l.holders) > 1:
		return append(say("Shared by *: ", by), say(firstOf(l.holderLabels())+".")...)
	case !g.isDated():
		return say("Held by *; the store does not report since when.", by)
	}
	return say("Held by * for "+g.length(s.now)+".", by)
}

// holderLabels names each process once, with the number of its permits if it has several.
func (l *seen) holderLabels() (labels []string) {
	permits := map[string]int{}
	for _, g := range l.holders {
		if permits[g.label()] == 0 {
			labels = append(labels, g.label())
		}
		permits[g.label()]++
	}
	for i, label := range labels {
		if n := permits[label]; n > 1 {
			labels[i] += " (" + number(n) + ")"
		}
	}
	return labels
}

// lastSeenSentence says why the holder is not known, and who it was.
func (l *seen) lastSeenSentence(now time.Time) []word {
	text := "Not known: " + string(l.doubt) + "."
	if l.doubt.isLasting() {
		text += " This process does not hold it."
	}
	if g := l.holder(); g != nil {
		text += " As of " + clock(g.seen, now) + ": " + g.description(now) + "."
	}
	return say(text)
}

// waitSentences say who waits for the lock or stands by.
func (l *seen) waitSentences(now time.Time) (words []word) {
	if l.waiting > 0 {
		words = waitingSentence(l.waiting, now.Sub(l.waits[0].since))
	}
	return slices.Concat(words, l.queueSentence(""), standbySentence(l.standbys))
}

// doubtSentences say what is not known beside the holder.
func (l *seen) doubtSentences(s *snapshot) (words []word) {
	if l.doubt != "" && !l.isInTurns(s.now) {
		return nil
	}
	switch {
	case l.mayBeMore:
		words = notKnown("Further holders, and the waiters of other processes, are", l.queueDoubt)
	case l.queueDoubt != "":
		words = notKnown("The waiters of other processes are", l.queueDoubt)
	}
	if _, d := l.judge(s.now); d != "" {
		words = append(words, notKnown("Whether it is stuck is", d)...)
	}
	if s.jobs.err != nil {
		words = append(words, notKnown("Whether it has runs of a job is", "its record could not be read")...)
	}
	return words
}

// facts are how its calls went in the last 5 minutes.
func (l *seen) facts() []fact {
	t := &l.tally
	if t.calls == 0 {
		return nil
	}
	facts := []fact{{What: "Calls in 5 min", Is: number(int(t.calls)), More: percent(t.waited, t.calls) + " had to wait"}}
	for _, f := range []struct {
		what string
		of   *lengths
	}{{"Median wait", &t.wait}, {"Median hold", &t.hold}} {
		if f.of.count() > 0 {
			facts = append(facts, fact{What: f.what, Is: brief(f.of.quantile(0.5)), More: "99% under " + brief(f.of.quantile(0.99))})
		}
	}
	return append(facts, fact{What: "Gave up waiting", Is: number(int(t.gaveUp)), More: "in 5 min"})
}

package lockpage

import (
	"strings"
	"time"
)

// tellOne is the story of the page of one lock.
func tellOne(s *snapshot, l *seen) story {
	var st story
	switch l.trouble(s.now) {
	case stuck:
		st = tellStuck(s, l)
		st.Alert = true
	case loops:
		st = tellLoop(s, l)
		st.Alert = true
	case fine, runsOn, noReply:
		st = story{Name: visible(l.name), Lead: l.lead(s.now), Facts: l.facts(), Bars: pastBars(s, l)}
		if names := l.others(); names != "" {
			st.Note = "Waiting elsewhere: " + names + "."
		}
		if !l.unknown {
			st.Do = s.offer("Follow it in a terminal", "Prints each change of holder, in all processes.", "watch", l.name)
		}
	}
	switch {
	case s.jobs.one == nil:
		st.addRun(l.currentRun(), s.now)
	case !st.Alert:
		about := tellJob(s.jobs.one, s.now)
		st.Do = append(st.Do, s.forget(s.jobs.one)...)
		st.Facts, st.Bars = about.Facts, nil // The history of runs replaces that of calls.
		if about.Says != "" || s.hidden {    // The holder of a hidden name is not known.
			st.Alert, st.Says, st.Lead = about.Alert, about.Says, about.Lead
		}
	}
	return st
}

// lead says who holds the lock and who waits.
func (l *seen) lead(now time.Time) []word {
	by, length, other := l.state(now)
	words := say("Held by *.", by)
	switch run := l.currentRun(); {
	case other != "":
		words = say(strings.ToUpper(other[:1]) + other[1:] + ".")
	case run != nil && run.Vanished():
		words = say("Reserved by a run on * that has stopped reporting.", by)
	case l.holder.since.IsZero():
		words = say("Held by *; the store does not report since when.", by)
	case length != "":
		words = say("Held by * for "+length+".", by)
	}
	if l.waiting > 0 {
		words = append(words, say(" * "+plural(l.waiting, "waits", "wait, the longest")+" for "+brief(now.Sub(l.waits[0].since))+".", count(l.waiting, "call"))...)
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

package lockpage

import "time"

// story is the upper part of the page: the headline, and what belongs to it.
type story struct {
	Alert  bool
	Name   string    // of the lock that the headline is about, "" if it is about none
	Says   string    // the rest of the headline. No ticking number is in it: screen readers read it out
	Others []mention // The headline goes on with these.
	More   int       // problems beside the headline's own
	Lead   []word
	Facts  []fact
	Bars   *bars
	Note   string
	Past   *bars // the last calls of one lock
	Do     []advice
}

// Title is the headline for a browser tab, which has no room to name further problems.
func (st *story) Title() string {
	if st.More > 0 {
		return st.Name + st.Says + ", and " + number(st.More) + " more"
	}
	return st.Name + st.Says
}

// Subject tells one story from the next. Calm stories count as one, since they can alternate every second.
func (st *story) Subject() string {
	if !st.Alert && st.Name == "" {
		return ""
	}
	return st.Name + st.Says
}

type fact struct {
	What, Is, More string
	ID             bool // in the letters of code
}

// tell returns the story of a snapshot.
func tell(s *snapshot) story {
	found, jobs := troubles(s), s.jobs.unhealthy
	var st story
	switch {
	case len(found) > 0:
		st, found = tellTrouble(s, found[0]), found[1:]
	case len(jobs) > 0:
		st = tellJob(jobs[0], s.now)
		st.Do, jobs = s.forget(jobs[0]), jobs[1:]
	default:
		return calm(s)
	}
	st.Alert, st.Others, st.More = true, mentions(s, found, jobs), len(found)+len(jobs)
	return st
}

func tellTrouble(s *snapshot, t trouble) (st story) {
	switch t.kind {
	case fine:
	case runsOn:
		st = tellRunsOn(s, t.loss)
	case noReply:
		st = tellNoReply(s)
	case stuck:
		st = tellStuck(s, t.lock)
	case loops:
		st = tellLoop(s, t.lock)
	}
	return st
}

func tellRunsOn(s *snapshot, l loss) story {
	now := "Others can have the lock now, so both may run."
	var by []string
	for i := range s.contended {
		other := &s.contended[i]
		isHeld := other.doubt == "" && other.holder() != nil && !other.holder().rests
		if other.name == l.name && isHeld {
			now, by = "* has the lock now, so both run.", []string{holderName(other.holder())}
		}
	}
	return story{Name: visible(l.name), Says: " goes on without its lock", Lead: say("Its lease was lost * ago, but the work did not stop when its context ended. "+
		now+" Restart this process to end the one without the lock.", append([]string{exact(s.now.Sub(l.at))}, by...)...)}
}

func tellNoReply(s *snapshot) story {
	lead := say("It has been silent for at least *, since "+clock(s.service.since, s.now)+".", brief(s.now.Sub(s.service.since)))
	if n := s.waiting; n > 0 {
		lead = append(lead, say(" * of this process "+plural(n, "goes", "go")+" on trying.", count(n, "call"))...)
	}
	st := story{Says: "The lock store does not answer", Lead: lead, Note: reason(s.service.err)}
	if n := len(s.leases); n > 0 {
		st.Lead = append(st.Lead, say(" * still "+plural(n, "stands", "stand")+", and work is cancelled when its lease ends.", count(n, "lease"))...)
		st.Bars = leaseBars(s)
	}
	return st
}

func tellStuck(s *snapshot, l *seen) story {
	g := l.holder()
	lead := l.heldSentence(s.now, "; "+brief(l.usual)+" is usual.")
	if l.waiting > 0 {
		text := " * of this process " + plural(l.waiting, "waits", "wait")
		if l.blocked > 0 {
			text += plural(l.waiting, ", and holds ", ", and hold ") + count(l.blocked, "lock") + " meanwhile"
		}
		lead = append(lead, say(text+".", count(l.waiting, "call"))...)
	}
	st := story{Name: visible(l.name), Says: " looks stuck",
		Lead:  append(lead, l.queueSentence("")...),
		Facts: append(aliveFacts(g, s.now), l.longestWait(s.now)),
		Bars:  waitBars(s.now, l), Note: restOfLine(l),
	}
	if g.trace != "" {
		st.Facts = append(st.Facts, fact{What: "What is it doing? See its trace", Is: g.trace, ID: true})
	}
	st.Do = append(s.offer("Look closer", "Every process in the queue, as the server sees it.", "show", l.name),
		s.takeAway(l, "Only this lease ends. Its work is cancelled, a database that checks tokens refuses its late writes, and the first waiter gets the lock.")...)
	return st
}

// heldSentence says who has held the lock for how long, and goes on with end.
func (l *seen) heldSentence(now time.Time, end string) []word {
	g, who := l.holder(), "*"
	if n := len(l.holders); n > 1 {
		who = "*, the newest of " + number(n) + " holders,"
	}
	isAgeUnknown := !g.isDated() && g.heldFor(now) < time.Second
	switch {
	case isAgeUnknown && len(l.holders) > 1:
		return say("* share it"+end, count(len(l.holders), "holder"))
	case isAgeUnknown:
		return say("* holds it"+end, holderName(g))
	}
	return say(who+" has held it for *"+end, holderName(g), g.length(now))
}

// queueSentence counts the other processes in the store's queue. It names the lock unless name is empty.
func (l *seen) queueSentence(name string) []word {
	n := len(l.queue)
	if n == 0 {
		return nil
	}
	text, bold := " * "+plural(n, "is", "are")+" queued", []string{number(n) + "\u00a0" + plural(n, "other process", "other processes")}
	if name != "" {
		text, bold = text+" for *", append(bold, visible(name))
	}
	if waited := l.queuedFor(); waited >= time.Second {
		text += plural(n, ", for at least ", ", the longest for at least ") + brief(waited)
	}
	return say(text+".", bold...)
}

func (l *seen) longestWait(now time.Time) fact {
	const what = "Longest wait"
	waited, inside := l.queuedFor(), ""
	longest := fact{What: what, Is: "At least " + exact(waited), More: "since this page first saw it"}
	if len(l.waits) > 0 && now.Sub(l.waits[0].since) >= waited {
		waited, inside = now.Sub(l.waits[0].since), l.waits[0].inside
		longest = fact{What: what, Is: exact(waited)}
	}
	wanted := min(max(l.wanted, l.queueWanted), l.holder().heldFor(now))
	switch {
	case inside != "":
		longest.More = visible(inside) + " is first in the queue"
	case wanted-waited > time.Second:
		longest.More = "others gave up before, for " + brief(wanted)
	}
	return longest
}

func tellLoop(s *snapshot, l *seen) story {
	g := l.holder()
	st := story{Name: visible(l.name), Says: " may wait for itself",
		Lead: say("* holds it, and a call that waits here belongs to the same request. If one called the other, neither goes on until the wait ends.", holderName(g)),
		Facts: append(aliveFacts(g, s.now), fact{What: "How it is known", Is: "Same trace", More: "the holder’s and the waiting call’s"},
			fact{What: "Trace", Is: g.trace, ID: true}),
		Bars: waitBars(s.now, l), Note: restOfLine(l),
		Do: []advice{{What: "Fix the code", Why: "Take the lock in one of the two places: where the work is done, or around the call to it."}},
	}
	st.Do = append(st.Do, s.takeAway(l, "Only this lease ends. Its work is cancelled, and the waiting call gets the lock.")...)
	return st
}

func holderName(g *grant) string {
	switch {
	case g.here:
		return "This process"
	case g.foreign:
		return "Another program’s value"
	case g.by == "":
		return "Another process"
	}
	return visible(g.by)
}

// aliveFacts says since when somebody holds a lock, and whether it will end by itself.
func aliveFacts(g *grant, now time.Time) []fact {
	alive := fact{What: "Is the holder alive?", Is: "Not known", More: "the store does not report it"}
	left := g.until.Sub(now)
	switch {
	case g.until.IsZero():
	case g.silent:
		alive.Is, alive.More = "It is silent", "the lock ends by itself in "+brief(left)
	case !g.last.IsZero():
		alive.Is, alive.More = "Yes, renewed just now", "so the lock will not end by itself"
		if ago := now.Sub(g.last).Truncate(time.Second); ago > 0 { // elsewhere it is known to a second or two
			alive.Is = "Yes, renewed " + brief(ago) + " ago"
		}
	default:
		alive.Is, alive.More = "Its lease ends in "+brief(left), "unless it is renewed"
	}
	since := fact{What: "Held since", Is: clock(g.since, now), More: g.length(now) + " ago"}
	if !g.isDated() {
		since.Is, since.More = "Not known", "the store does not report it"
	}
	return []fact{since, alive}
}

// clock returns the time of a moment, with its day if that is another one.
func clock(t, now time.Time) string {
	t, now = t.UTC(), now.UTC()
	if t.YearDay() != now.YearDay() || now.Sub(t) > 24*time.Hour {
		return t.Format("2 Jan, 15:04")
	}
	return t.Format("15:04:05")
}

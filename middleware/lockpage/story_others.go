package lockpage

import (
	"net/url"
	"slices"
)

// maxNamed is the number of further problems that a headline names. It counts those beyond.
const maxNamed = 3

// mention is a further problem in the headline, or a number of them. Name is the text of its link.
type mention struct{ Name, Link, Says string }

// mentions names the first of the problems that are not the headline's own, and counts the others by
// the table that shows them.
func mentions(s *snapshot, troubles []trouble, jobs []*jobEntry) (all []mention) {
	var losses, locks, moreJobs int
	for _, t := range troubles {
		switch isFull := len(all) >= maxNamed; {
		case t.kind == noReply:
			all = append(all, mention{Says: "the lock store does not answer"})
		case isFull && t.kind == runsOn:
			losses++
		case isFull:
			locks++
		default:
			all = withMention(all, t.name(), tellTrouble(s, t).Says)
		}
	}
	for _, e := range jobs {
		if len(all) >= maxNamed {
			moreJobs++
			continue
		}
		says, _ := e.problem()
		all = withMention(all, e.Name, says)
	}
	return slices.Concat(all, counted(losses, "lost lease", "losses"), counted(locks, "lock", "locks"), counted(moreJobs, "job", "jobs"))
}

// withMention leaves out a repetition: several calls can go on without the same lock.
func withMention(all []mention, name, says string) []mention {
	m := mention{Name: visible(name), Link: "?name=" + url.QueryEscape(name), Says: says}
	if slices.Contains(all, m) {
		return all
	}
	return append(all, m)
}

// counted links to the table without the search, which may hide what is counted.
func counted(n int, noun, table string) []mention {
	if n == 0 {
		return nil
	}
	return []mention{{Name: count(n, "more "+noun), Link: "?#" + table, Says: plural(n, " needs", " need") + " attention"}}
}

// name returns the name of the lock. It is not for noReply.
func (t trouble) name() string {
	if t.kind == runsOn {
		return t.loss.name
	}
	return t.lock.name
}

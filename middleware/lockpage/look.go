package lockpage

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/runs"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

// How the store is asked while somebody watches.
const (
	lookEvery = 2 * time.Second
	lookLimit = time.Second // for all questions of a look
	lookAt    = 64          // locks of a look
	scanEvery = 30 * time.Second
	maxScan   = 10_000 // locks of a scan
)

// looks asks the store for what observers are not told. All who watch share the answers.
type looks struct {
	store guard.Inspector // nil if there is none
	saver guard.Saver     // nil if there is none
	quiet bool            // ask for no names, and find none

	mu      sync.Mutex // held while the store is asked
	last    time.Time
	scanned time.Time
	service service
	answers map[string]answer // replaced and never changed
}

// answer is what the store said of a lock.
type answer struct {
	at     time.Time
	holder *holder       // nil if nobody holds it
	line   []guard.State // processes that wait
	run    *runs.Run     // the last one of a job; nil if none is known
	loaded time.Time     // when the record of runs was read
}

// service is how the store answered.
type service struct {
	known  bool // it was asked
	took   time.Duration
	since  time.Time // of the first of the failures in a row
	failed int       // looks in a row
	err    error
	seen   time.Time // when it answered last
}

func (s service) down() bool { return s.failed >= 2 }

// look asks the store about the locks named, unless that was done a moment ago, and returns
// all that is known.
func (ls *looks) look(ctx context.Context, names []string) (service, map[string]answer) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.store == nil || time.Since(ls.last) < lookEvery {
		return ls.service, ls.answers
	}
	if time.Since(ls.last) > time.Minute { // nobody looked: what happened meanwhile is not known
		ls.service.failed = 0
	}
	ls.last = time.Now()
	ctx, cancel := context.WithTimeout(untraced.Context(context.WithoutCancel(ctx)), lookLimit)
	defer cancel()
	if next := ls.ask(ctx, names); next != nil {
		ls.more(ctx, next)
		ls.loadRuns(ctx, names, next)
		ls.answers = next
	}
	return ls.service, ls.answers
}

// ask inspects the locks named, and then those that were held when last seen. It returns nil if
// the store does not answer. The first answer tells how fast it is.
func (ls *looks) ask(ctx context.Context, names []string) map[string]answer {
	next := map[string]answer{}
	if ls.quiet {
		names = nil
	}
	names = append([]string(nil), names...)
	for name, a := range ls.answers {
		if len(names) >= lookAt {
			break
		}
		if a.holder != nil {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		names = []string{"holdfast"}
	}
	for i, name := range names[:min(len(names), lookAt)] {
		sent := time.Now()
		held, line, err := ls.store.Inspect(ctx, name)
		if i == 0 {
			ls.answered(sent, err)
		}
		switch {
		case silent(err) && i == 0:
			return nil
		case silent(err):
			return next // the next look will tell
		case err != nil:
			continue
		}
		a := answer{at: time.Now(), line: line}
		if len(held) > 0 {
			a.holder = ls.answers[name].holder.see(held[0], a.at)
		}
		next[name] = a
	}
	return next
}

// silent reports whether an error means that the service is away. If it refuses a name that
// somebody wrote into a link, or lets the page see nothing, locks work all the same.
func silent(err error) bool {
	var p interface{ Permanent() bool }
	return errors.Is(err, guard.ErrUnavailable) && !(errors.As(err, &p) && p.Permanent())
}

func (ls *looks) answered(sent time.Time, err error) {
	s := &ls.service
	s.known, s.took, s.err = true, time.Since(sent), err
	if !silent(err) {
		s.seen, s.failed = time.Now(), 0
		return
	}
	if s.failed == 0 {
		s.since = sent
	}
	s.failed++
}

// more adds the locks that were not asked for: now and then by a scan, else as they were.
func (ls *looks) more(ctx context.Context, next map[string]answer) {
	add := func(name string, a answer) {
		if _, asked := next[name]; !asked {
			next[name] = a
		}
	}
	if ls.quiet || time.Since(ls.scanned) < scanEvery {
		for name, a := range ls.answers {
			add(name, a)
		}
		return
	}
	found := 0
	_ = ls.store.List(ctx, func(s guard.State) bool { // what was found until an error is good
		now := time.Now()
		add(s.Name, answer{at: now, holder: ls.answers[s.Name].holder.see(s, now)})
		found++
		return found < maxScan
	})
	ls.scanned = time.Now()
}

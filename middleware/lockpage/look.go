package lockpage

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/optional"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

// How the store is asked while somebody watches.
const (
	lookEvery  = 2 * time.Second
	lookLimit  = time.Second            // for one request, or for a scan
	longProbe  = 3 * time.Second        // for every other probe in an outage
	batchLimit = 500 * time.Millisecond // A batch of requests starts no further one after this.
	lookAt     = 64                     // locks of a look
)

// looks asks the store for what observers are not told. All who watch share the answers.
type looks struct {
	store  guard.Inspector // nil if there is none
	saver  guard.Saver     // nil if there is none
	poller optional.Poller // nil if there is none
	quiet  bool            // ask for no names, and find none

	mu     sync.Mutex // held while the store is asked
	next   time.Time  // The next look is due then.
	scans  pacer
	polled time.Time // The poller was last asked then.
	survey survey
}

// inUse has the locks of this process whose holders or queues matter.
type inUse struct {
	urgent []string // A call waits for them, or works without them. The longest wait is first.
	others []string // A call holds them, or stands by.
}

// service is how the store answered.
type service struct {
	known  bool // it was asked
	took   time.Duration
	since  time.Time // of the first of the failures in a row
	failed int       // looks in a row
	err    error
	seen   time.Time // when it answered last
	back   time.Time // when it first answered after an outage
}

func (s *service) down() bool { return s.failed >= 2 }

// look brings the survey up to date, unless that was done a moment ago, and returns it. The lock
// that the viewer has opened, if any, is inspected even between two looks.
func (ls *looks) look(ctx context.Context, opened string, local func() inUse) survey {
	if ls.store == nil {
		return survey{blind: noStore}
	}
	ls.mu.Lock()
	defer ls.mu.Unlock()
	ctx = untraced.Context(context.WithoutCancel(ctx))
	if !time.Now().Before(ls.next) {
		ls.renew(ctx, local())
	}
	if ls.isDue(opened) {
		ls.survey.answers = maps.Clone(ls.survey.answers)
		ls.inspect(ctx, opened, lookLimit)
		ls.loadRun(ctx, opened)
	}
	return ls.survey
}

func (ls *looks) isDue(opened string) bool {
	if opened == "" || ls.survey.aboutStore() != "" {
		return false
	}
	return time.Since(ls.survey.answers[opened].tried) >= lookEvery
}

// renew makes one look.
func (ls *looks) renew(ctx context.Context, local inUse) {
	v := &ls.survey
	if time.Since(v.at) > time.Minute { // nobody looked: what happened meanwhile is not known
		v.service.failed = 0
	}
	if ls.quiet {
		v.blind, local = namesHidden, inUse{}
	}
	v.at = time.Now()
	ls.probe(ctx, local.urgent)
	if v.aboutStore() == "" {
		ls.askPollerIfDue(ctx)
		ls.scanIfDue(ctx)
		ls.inspectInTurn(ctx, local)
		ls.loadRuns(ctx, local.urgent)
	}
	ls.next = time.Now().Add(max(lookEvery-time.Since(v.at), lookEvery/2)) // A slow store gets a pause too.
}

// askPollerIfDue finds out whether waiters queue. That changes only with the store's rights.
func (ls *looks) askPollerIfDue(ctx context.Context) {
	if ls.poller == nil || time.Since(ls.polled) < time.Minute {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, lookLimit)
	defer cancel()
	ls.polled, ls.survey.polls = time.Now(), ls.poller.Polls(ctx)
}

// probe makes the first request of a look, which shows whether the store answers and how fast. It
// also gives the look a map of answers that no viewer reads yet.
func (ls *looks) probe(ctx context.Context, urgent []string) {
	name := "holdfast"
	if len(urgent) > 0 {
		name = urgent[0]
	}
	next := make(map[string]answer, len(ls.survey.answers))
	maps.Copy(next, ls.survey.answers)
	ls.survey.answers = next
	limit := lookLimit
	if ls.survey.service.failed%2 == 1 { // On a slow link, a new connection alone can take longer.
		limit = longProbe
	}
	sent := time.Now()
	ls.inspect(ctx, name, limit)
	ls.survey.service.answered(sent, next[name].err)
	if ls.quiet {
		clear(next)
	}
}

func (s *service) answered(sent time.Time, err error) {
	s.known, s.took, s.err = true, time.Since(sent), err
	if !silent(err) {
		if s.failed > 0 {
			s.back = time.Now()
		}
		s.seen, s.failed = time.Now(), 0
		return
	}
	if s.failed == 0 {
		s.since = sent
	}
	s.failed++
}

// silent reports whether an error means that the store is unreachable. If it refuses a name that
// somebody wrote into a link, or lets the page see nothing, locks work all the same.
func silent(err error) bool {
	var p interface{ Permanent() bool }
	if errors.As(err, &p) && p.Permanent() {
		return false
	}
	return errors.Is(err, guard.ErrUnavailable) || errors.Is(err, context.DeadlineExceeded)
}

// inspect reads the holders and the queue of one lock.
func (ls *looks) inspect(ctx context.Context, name string, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	a := ls.survey.answer(name)
	a.tried = time.Now()
	holders, queue, err := ls.store.Inspect(ctx, name)
	a.err = err
	if err == nil {
		a = a.withInspection(holders, queue, time.Now())
	}
	ls.survey.answers[name] = a
}

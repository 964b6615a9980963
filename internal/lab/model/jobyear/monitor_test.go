package jobyear_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard/job"
)

// patience is how long a due time may wait while the job still counts as healthy.
const patience = 2*time.Minute + 5*time.Second

// entry is an entry of the history, in the last form that it was seen in.
type entry struct {
	job.Attempt
	seen  time.Time // when it was first seen
	epoch int       // of the record that had it first
}

func (e *entry) String() string {
	if e.Missed > 0 {
		return fmt.Sprintf("%s %s, %d from %s, recorded %s", e.Due.Format(stamp), e.State, e.Missed, e.FirstDue.Format(stamp), e.Began.Format(stamp))
	}
	return fmt.Sprintf("%s %s, attempt %d, began %s %s", e.Due.Format(stamp), e.State, e.Number, e.Began.Format(stamp), e.Error)
}

type entryKey struct {
	due, began time.Time
	token      fence.Token
	leftOut    job.State
}

// sample is one answer of Status.
type sample struct {
	at, next    time.Time
	state, last job.State // of the job, and of its newest entry that is neither replaced nor paused
	schedule    string
}

// observe samples Status and collects the history. It has to be called before 20 more entries are recorded.
func (w *world) observe() job.Info {
	w.mu.Lock()
	defer w.mu.Unlock()
	info, err := job.Status(context.Background(), w.operator)
	assert.NoError(w, err)
	s := sample{at: w.now(), next: info.Next, state: info.State, schedule: info.Schedule}
	for _, a := range slices.Backward(info.Runs) {
		if a.State != job.Replaced && a.State != job.Paused {
			s.last = a.State
		}
		if a.Manual || a.Due.IsZero() { // The run is of RunNow or OncePer.
			continue
		}
		key := entryKey{due: a.Due, began: a.Began, token: a.Token}
		if a.Missed > 0 {
			key.leftOut = a.State
		}
		if w.known[key] == nil {
			w.known[key] = &entry{seen: s.at, epoch: w.epoch}
			w.history = append(w.history, w.known[key])
		}
		w.known[key].Attempt = a
	}
	w.samples = append(w.samples, s)
	return info
}

// monitor samples Status as soon as a due time of either rule could be overdue. During an incident it
// does so again after the slowest clock has passed that point.
func (w *world) monitor() (stop func()) {
	ctx, cancel := context.WithCancel(w.Context())
	var done sync.WaitGroup
	done.Go(func() {
		for sleep(ctx, w.nextOfEither(w.now()).Add(patience+time.Second).Sub(w.now())) == nil {
			if w.observe(); w.troubled.Load() && sleep(ctx, recovery) == nil {
				w.observe()
			}
		}
	})
	return func() {
		cancel()
		done.Wait()
	}
}

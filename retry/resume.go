package retry

import (
	"math"
	"time"

	"github.com/cenkalti/backoff/v4"

	"github.com/holdfast-go/holdfast/internal/backoffmark"
)

// Pause returns how long [Do] would wait after that many failed attempts, or [Stop]. The last
// attempt returned err, and the first one began elapsed ago. Pause is for attempts that are spread
// over processes, which cannot share a [Backoff]. Of the limits on time, it knows [Policy.Elapsed]
// and the MaxElapsedTime of backoff/v4 unless another backoff wraps that.
func (p Policy) Pause(failures int, elapsed time.Duration, err error) time.Duration {
	if backoffmark.In(err) || IsPermanent(err) {
		return Stop
	}
	run := p.start()
	for range failures - 1 {
		next(run, 0)
	}
	backdate(run, elapsed)
	after := asked(err)
	pause := next(run, after)
	if pause == Stop {
		return Stop
	}
	return after + min(pause, math.MaxInt64-after)
}

// backdate makes b count its time as if it had started d earlier.
func backdate(b Backoff, d time.Duration) {
	switch b := b.(type) {
	case changed:
		backdate(b.Backoff, d)
	case *attempts:
		backdate(b.Backoff, d)
	case *elapsed:
		b.began = b.began.Add(-d)
		backdate(b.Backoff, d)
	case *backoff.ExponentialBackOff:
		if b.MaxElapsedTime > 0 {
			b.MaxElapsedTime = max(b.MaxElapsedTime-d, 1)
		}
	}
}

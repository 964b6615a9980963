package peak

import (
	"slices"
	"time"
)

// Outcome is what has become of a call. Its times count from the start.
type Outcome struct {
	Call

	Ran, Finished bool          // The work has begun, and it has returned nil.
	Began         time.Duration // The work began then, if it did.
	Ended         time.Duration // The call returned then.
	Err           error
}

// Result has the outcomes in the order of arrival.
type Result struct {
	Outcomes []Outcome
	lasted   time.Duration
}

// Useful returns the time of the work that finished while the load lasted, as a share of that time.
func (r Result) Useful() float64 {
	var useful time.Duration
	for _, o := range r.Outcomes {
		if o.Finished && o.Began+o.Takes <= r.lasted {
			useful += o.Takes
		}
	}
	return float64(useful) / float64(r.lasted)
}

// Busy returns how long calls have held the lock while the load lasted, whether their work finished or not.
func (r Result) Busy() time.Duration {
	var busy time.Duration
	for _, o := range r.Outcomes {
		if o.Ran && o.Began < r.lasted {
			busy += min(o.Ended, r.lasted) - o.Began
		}
	}
	return busy
}

// Finished counts the calls whose work has returned nil.
func (r Result) Finished() int { return r.count(func(o Outcome) bool { return o.Finished }) }

// Cut counts the calls whose work began and did not finish.
func (r Result) Cut() int { return r.count(func(o Outcome) bool { return o.Ran && !o.Finished }) }

func (r Result) count(match func(Outcome) bool) int {
	n := 0
	for _, o := range r.Outcomes {
		if match(o) {
			n++
		}
	}
	return n
}

// PassedOver returns the calls that never ran, and were still waiting when a later call of their replica began.
func (r Result) PassedOver() []Outcome {
	return r.before(func(o Outcome, laterBegan time.Duration) bool { return !o.Ran && laterBegan < o.Ended })
}

// Overtaken returns the calls that began after a later call of their replica.
func (r Result) Overtaken() []Outcome {
	return r.before(func(o Outcome, laterBegan time.Duration) bool { return o.Ran && laterBegan < o.Began })
}

// before returns the calls that match, given when the first of the later calls of their replica began.
func (r Result) before(match func(o Outcome, laterBegan time.Duration) bool) []Outcome {
	var found []Outcome
	firstBegan := map[int]time.Duration{}
	for _, o := range slices.Backward(r.Outcomes) {
		began, known := firstBegan[o.Replica]
		if known && match(o, began) {
			found = append(found, o)
		}
		if o.Ran && (!known || o.Began < began) {
			firstBegan[o.Replica] = o.Began
		}
	}
	slices.Reverse(found)
	return found
}

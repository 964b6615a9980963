// Package timers starts timers whose duration is computed, and may be zero or negative.
//
// Inside a testing/synctest bubble, a timer that is already due is run by the goroutine that starts or reads it. If two
// goroutines do that at once, the race detector can crash. So these functions act at once, without such a timer. A
// timer of a nanosecond would move the clock of the test instead.
//
// Source: https://go.dev/issue/78156
package timers

import "time"

// After is [time.After].
func After(d time.Duration) <-chan time.Time {
	if d > 0 {
		return time.After(d)
	}
	due := make(chan time.Time, 1)
	due <- time.Now()
	return due
}

// AfterFunc is [time.AfterFunc].
func AfterFunc(d time.Duration, f func()) *time.Timer { return Rearm(nil, d, f) }

// Rearm makes t call f after d, and returns it. t must be a timer for the same f. If it is nil, Rearm makes one.
func Rearm(t *time.Timer, d time.Duration, f func()) *time.Timer {
	switch {
	case d <= 0:
		if t == nil {
			t = time.AfterFunc(time.Hour, f)
		}
		t.Stop()
		go f()
	case t == nil:
		t = time.AfterFunc(d, f)
	default:
		t.Reset(d)
	}
	return t
}

// Restart makes the channel of t deliver after d, and returns t. If t is nil, Restart makes a timer. The caller has seen
// that its time is not reached, so only a real clock can have passed it since.
func Restart(t *time.Timer, d time.Duration) *time.Timer {
	d = max(d, time.Nanosecond)
	if t == nil {
		return time.NewTimer(d)
	}
	t.Reset(d)
	return t
}

//go:build !linux

package wire

import "time"

// PinThread does nothing on this system.
func PinThread() (unpin func()) { return func() {} }

// SleepUntil is only as exact as Go's timers on this system.
func SleepUntil(t time.Time) { time.Sleep(time.Until(t)) }

package wire

import (
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// PinThread keeps the goroutine on a thread that the kernel wakes without its usual slack of 50 µs.
func PinThread() (unpin func()) {
	runtime.LockOSThread()
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0) // A refusal only costs precision.
	return func() {
		_ = unix.Prctl(unix.PR_SET_TIMERSLACK, 0, 0, 0, 0) // 0 restores the default.
		runtime.UnlockOSThread()
	}
}

// SleepUntil sleeps in the kernel rather than on a timer of Go.
func SleepUntil(t time.Time) {
	for left := time.Until(t); left > 0; left = time.Until(t) {
		pause := unix.NsecToTimespec(left.Nanoseconds())
		_ = unix.Nanosleep(&pause, nil) // The loop goes on after a signal.
	}
}

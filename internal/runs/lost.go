package runs

import "errors"

// lockLostError marks the error of an attempt whose lease ended before its outcome was recorded. The error
// itself may be that of an outage, or of another lock inside the job.
type lockLostError struct {
	error
	job string
}

func (e *lockLostError) Unwrap() error { return e.error }

// MarkLockLost returns err with a mark that changes neither its text nor what it matches.
func MarkLockLost(err error, job string) error { return &lockLostError{err, job} }

// LostLock reports whether err has the mark of [MarkLockLost] for job.
func LostLock(err error, job string) bool {
	lost, marked := errors.AsType[*lockLostError](err)
	return marked && lost.job == job
}

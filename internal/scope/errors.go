package scope

import "errors"

// Errors of package guard match these. With them an error shows by itself whether its request may be repeated, even if
// no middleware has followed that request.
var (
	// ErrInWork is matched by a refusal or outage of a call that work under a lock has made. That work has run.
	ErrInWork = errors.New("scope: the call was made under a lock")

	// ErrWaitEnded is matched by the error of a call that its context or its Guard has ended while it waited.
	ErrWaitEnded = errors.New("scope: the wait has ended")
)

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

// The guard.ErrInvalid of a name matches one of these if its parts are at fault, which a client may have chosen.
var (
	// ErrEmptyName is matched if the name has no parts, or an empty one.
	ErrEmptyName = errors.New("scope: the name has an empty part")

	// ErrLongName is matched if the name exceeds the limit.
	ErrLongName = errors.New("scope: the name is too long")
)

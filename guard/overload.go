package guard

import (
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/renew"
)

// overloadError is an [ErrUnavailable], so a call that may wait asks again.
type overloadError struct {
	name string
	load *renew.Overload
}

func (e *overloadError) Error() string {
	return fmt.Sprintf("%v: overloaded: %q is refused while the renewals of %d held locks are %v late; hold fewer locks or raise their TTL",
		ErrUnavailable, e.name, e.load.Leases, e.load.Delay.Round(time.Millisecond))
}

// Unwrap returns ErrUnavailable.
func (*overloadError) Unwrap() error { return ErrUnavailable }

// Refused reports that no request was sent.
func (*overloadError) Refused() bool { return true }

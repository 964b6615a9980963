// Package reservation reserves a name for a fixed time, such as a seat during a checkout. Any process that knows
// the reservation's id can end it, and otherwise it expires.
//
// A reservation is the name's saved value. The lock is held only while that is read and written, so a reservation
// needs no renewal and outlives its process. It is as durable as the store's other data. It does not keep
// guard.Do out, so use the name for nothing else.
//
// Give the name a guard.Wait of a few seconds, which limits the wait for that lock. A short guard.TTL frees it
// sooner after a crash, and has no effect on the length of a reservation.
package reservation

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard"
)

// Reserve reserves name for d, which is 100 ms to 10 years. It returns false if the name is reserved under
// another id. Choose a new id for each reservation, for example with crypto/rand.Text.
//
// If the name is already reserved under id, the reservation lasts for d from now on. After an error it is
// unknown whether the name is reserved, so call Reserve or [End] with the same id.
func Reserve(ctx context.Context, name guard.Name, id string, d time.Duration) (bool, error) {
	if id == "" {
		return false, fmt.Errorf("%w: the id of a reservation is empty", guard.ErrInvalid)
	}
	reserved, err := guard.Value(ctx, name, func(ctx context.Context) (bool, error) {
		current, found, err := guard.Load[string](ctx, name)
		takenByAnother := found && current != id
		if err != nil || takenByAnother {
			return false, err
		}
		return true, guard.Save(ctx, name, d, id)
	})
	return reserved && err == nil, err
}

// End frees name if it is reserved under id. It returns false if that reservation has expired or was ended
// before, and leaves a later one alone. After an error it is unknown whether the reservation has ended.
func End(ctx context.Context, name guard.Name, id string) (bool, error) {
	ended, err := guard.Value(ctx, name, func(ctx context.Context) (bool, error) {
		current, found, err := guard.Load[string](ctx, name)
		if !found || current != id {
			return false, err
		}
		return true, guard.Delete(ctx, name)
	})
	return ended && err == nil, err
}

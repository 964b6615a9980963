package moving

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/examples/reservation"
)

// Reserve is for code that leaves its old lock in place until it expires. It takes old, which must not wait and must
// expire after d, and then makes a reservation. It returns false if either is taken.
//
// Do not call it again with an id that has succeeded. If the id is the old lock's value, redsync unlocks that after its
// failed attempt, and an old replica could take it before the next one.
//
// Copy package reservation with this file, and change the import.
func Reserve(ctx context.Context, name guard.Name, old OldLock, id string, d time.Duration) (bool, error) {
	_, err := old.Lock(ctx)
	if errors.Is(err, errNotOwner) {
		return false, nil
	}
	if err != nil {
		return false, lockError(ctx, old, err)
	}
	reserved, err := reservation.Reserve(ctx, name, id, d)
	if !reserved {
		_ = unlock(ctx, old) // If that fails, the old lock expires by itself.
	}
	return reserved, err
}

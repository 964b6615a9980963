package memstore

import (
	"context"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/mirror"
)

// Mirror is for package redlock, which repairs its nodes with it. Programs do not call it.
func (s *Store) Mirror(ctx context.Context, g mirror.Grant) error {
	return s.step(ctx, g.Name, func(e *entry, now time.Time) error {
		h, err := e.Owned(guard.Lease{Owner: g.Owner}, now)
		if err != nil {
			return err
		}
		if h.Token = g.Token; int64(g.Token) < h.Since.UnixMicro() { // The token of a redlock is about the time of its grant.
			h.Since = time.UnixMicro(int64(g.Token))
		}
		return nil
	})
}

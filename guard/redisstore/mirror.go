package redisstore

import (
	"context"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/mirror"
)

// Mirror is for package redlock, which repairs its nodes with it. Programs do not call it.
func (s *Store) Mirror(ctx context.Context, g mirror.Grant) error {
	if err := checkName(ctx, g.Name); err != nil {
		return err
	}
	res, err := s.call(ctx, &s.access.mirror, g.Name, s.setTokenRequest(g))
	if err != nil || res.answer.kind == 'D' {
		return err
	}
	return &guard.LostError{Name: g.Name, Token: g.Token, Reason: guard.LostGone}
}

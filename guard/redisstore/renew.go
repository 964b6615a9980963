package redisstore

import (
	"context"
	"fmt"

	"github.com/holdfast-go/holdfast/guard"
)

// Renew implements [guard.Store].
func (s *Store) Renew(ctx context.Context, old guard.Lease) (guard.Lease, error) {
	if ctx.Err() != nil {
		return guard.Lease{}, context.Cause(ctx)
	}
	request, op := s.renewRequest, &s.access.renew
	if old.Places > 0 {
		request, op = s.renewSharedRequest, &s.access.stay
	}
	res, err := s.call(ctx, op, old.Name, request(old))
	if err == nil && res.answer.kind == 'S' {
		q := request(old)
		q.Alone = true
		res, err = s.call(ctx, op, old.Name, q)
	}
	if err != nil {
		return guard.Lease{}, err
	}
	switch res.answer.kind {
	case 'G':
		old.Since, old.Until, old.Waiters = res.sent, guard.Until(res.sent, s.guaranteed(old.Request)), res.answer.waiting
		old.Token = max(old.Token, res.answer.token)
		if old.Keep {
			s.wakes.forgetAfter(old.Owner, max(old.TTL, guard.KeptTTL))
		}
		return old, nil
	case 'N', 'O':
		lost := res.answer.lost(old)
		if v, err := s.look(ctx, old.Name, old.Owner, false); err == nil && v.forced {
			lost.Reason = guard.LostForced
		}
		return guard.Lease{}, lost
	case 'R':
		return guard.Lease{}, fmt.Errorf("%w: token %d is more than 1h ahead of the server's time", guard.ErrInvalid, old.Token)
	}
	return guard.Lease{}, fmt.Errorf("redisstore: answer %q to renew", res.answer.kind)
}

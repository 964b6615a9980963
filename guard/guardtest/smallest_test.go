package guardtest_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/guardtest"
)

// smallest is all that a Store has to do.
type smallest struct {
	mu    sync.Mutex
	names map[string]record
	gone  map[string]bool // released owners; a real store forgets them after a minute
	token fence.Token
}

type record struct {
	owner, label, trace string // The owner is empty during a cool-down.
	value               string
	token               fence.Token
	end                 time.Time
}

// extend never shortens the lease.
func (r *record) extend(end time.Time) {
	if end.After(r.end) {
		r.end = end
	}
}

func (s *smallest) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	at := s.names[r.Name]
	switch {
	case ctx.Err() != nil:
		return guard.Lease{}, context.Cause(ctx)
	case r.Name == "" || r.Owner == "" || r.TTL <= 0:
		return guard.Lease{}, guard.ErrInvalid
	case r.Places > 0:
		return guard.Lease{}, guard.ErrUnsupported
	case s.gone[r.Owner]:
		return guard.Lease{}, guard.ErrLost
	case now.Before(at.end) && at.owner != r.Owner:
		return guard.Lease{}, &guard.HeldError{
			Name: r.Name, Holder: at.label, Trace: at.trace, Token: at.token, RetryIn: at.end.Sub(now),
			Rests: at.owner == "", Value: at.value}
	case !now.Before(at.end):
		s.token += guard.TokensPerGrant
		at = record{r.Owner, r.Label, r.Trace, "", s.token, now}
	}
	at.extend(now.Add(r.TTL))
	s.names[r.Name] = at
	return guard.Lease{Request: r, Token: at.token, Since: now, Until: guard.Until(now, r.TTL)}, nil
}

func (s *smallest) Renew(ctx context.Context, l guard.Lease) (guard.Lease, error) {
	l.Since = time.Now()
	l.Until = guard.Until(l.Since, l.TTL)
	return l, s.change(ctx, l, func(at *record) { at.extend(time.Now().Add(l.TTL)) })
}

func (s *smallest) Release(ctx context.Context, l guard.Lease) error {
	err := s.change(ctx, l, func(at *record) { at.owner, at.value, at.end = "", l.Value, time.Now().Add(l.Rest) })
	if ctx.Err() == nil && (l.Token == 0 || err == nil) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.gone[l.Owner] = true
		return nil
	}
	return err
}

// change edits the record of l's name, if l stands.
func (s *smallest) change(ctx context.Context, l guard.Lease, edit func(*record)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	at := s.names[l.Name]
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case !now.Before(at.end):
		return &guard.LostError{Name: l.Name, Token: l.Token, Reason: guard.LostGone}
	case at.owner != l.Owner:
		return &guard.LostError{Name: l.Name, Token: l.Token, Reason: guard.LostTaken}
	}
	edit(&at)
	s.names[l.Name] = at
	return nil
}

func TestSmallestStore(t *testing.T) {
	c := guardtest.Config{NoQueue: true, NoPlaces: true, NoNode: true, Bubble: synctest.Test, New: func(*testing.T) guard.Store {
		return &smallest{names: map[string]record{}, gone: map[string]bool{}}
	}}
	guardtest.Run(t, c)
	guardtest.Verbs(t, c)
}

package browser_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// server is a store that can be looked into, and switched off.
type server struct {
	guard.Store

	mu     sync.Mutex
	leases map[string]guard.Lease     // by name
	line   map[string][]guard.Request // by name
	down   bool
}

var errDown = fmt.Errorf("%w: dial tcp 10.0.3.7:6379: i/o timeout", guard.ErrUnavailable)

func newServer() *server {
	return &server{Store: memstore.New(), leases: map[string]guard.Lease{}, line: map[string][]guard.Request{}}
}

func (*server) CommandTarget() (kind string, urls, flags []string) {
	return "Redis", []string{"redis://redis:6379"}, nil
}

func (s *server) silent() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.down {
		return errDown
	}
	return nil
}

func (s *server) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	if err := s.silent(); err != nil {
		return guard.Lease{}, err
	}
	l, err := s.Store.Acquire(ctx, r)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err == nil:
		s.leases[r.Name] = l
		s.leave(r.Name, r.Owner)
	case r.Queue && !slices.ContainsFunc(s.line[r.Name], func(w guard.Request) bool { return w.Owner == r.Owner }):
		s.line[r.Name] = append(s.line[r.Name], r)
	}
	return l, err
}

func (s *server) Renew(ctx context.Context, l guard.Lease) (guard.Lease, error) {
	if err := s.silent(); err != nil {
		return l, err
	}
	next, err := s.Store.Renew(ctx, l)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		s.leases[l.Name] = next
	}
	return next, err
}

func (s *server) Release(ctx context.Context, l guard.Lease) error {
	if err := s.silent(); err != nil {
		return err
	}
	s.mu.Lock()
	if s.leases[l.Name].Owner == l.Owner {
		delete(s.leases, l.Name)
	}
	s.leave(l.Name, l.Owner)
	s.mu.Unlock()
	return s.Store.Release(ctx, l)
}

func (s *server) leave(name, owner string) {
	s.line[name] = slices.DeleteFunc(s.line[name], func(w guard.Request) bool { return w.Owner == owner })
}

func state(r guard.Request) guard.State {
	return guard.State{Name: r.Name, Holder: r.Label, Trace: r.Trace, Places: r.Places}
}

func (s *server) Inspect(_ context.Context, name string) (holders, line []guard.State, err error) {
	time.Sleep(400 * time.Microsecond)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.down {
		return nil, nil, errDown
	}
	if l, ok := s.leases[name]; ok && time.Now().Before(l.Until) {
		holders = append(holders, stateOf(l))
	}
	for _, r := range s.line[name] {
		line = append(line, state(r))
	}
	return holders, line, nil
}

func stateOf(l guard.Lease) guard.State {
	s := state(l.Request)
	s.Token, s.RetryIn = l.Token, time.Until(l.Until)
	s.Time = time.Now() // The tokens of memstore are times, so State.HeldFor knows the age.
	return s
}

func (s *server) List(_ context.Context, each func(guard.State) bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.leases {
		if time.Now().Before(l.Until) && !each(stateOf(l)) {
			break
		}
	}
	return nil
}

func (s *server) Break(context.Context, string, fence.Token) error { return guard.ErrUnsupported }

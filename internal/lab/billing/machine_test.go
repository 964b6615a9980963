package billing_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

var errKilled = errors.New("the process was killed")

// machine is one process's way to the world. Goroutines cannot be stopped, so a frozen or dead
// process is one whose messages wait or vanish. What it sent just before a freeze arrives after it.
type machine struct {
	*memstore.Store // The service calls none of the methods that this adds.

	world  *virtual
	name   string
	frozen barrier
	alive  context.Context
	die    context.CancelFunc
}

// pass is the way of one message.
func (m *machine) pass(delay time.Duration) error {
	time.Sleep(delay)
	m.frozen.wait()
	if m.alive.Err() != nil {
		return errKilled
	}
	return nil
}

// exchange sends a request and awaits its answer. The request goes on if ctx ends first.
func exchange[T any](ctx context.Context, m *machine, delay time.Duration, serve func() (T, error)) (none T, _ error) {
	var v T
	done := make(chan error, 1)
	if ctx.Err() == nil {
		go func() {
			err := m.pass(delay + rand.N(20*time.Millisecond))
			if err == nil {
				v, err = serve()
			}
			if lost := m.pass(delay + rand.N(20*time.Millisecond)); lost != nil {
				err = fmt.Errorf("%w: %w", guard.ErrUnavailable, lost)
			}
			done <- err
		}()
	}
	select {
	case err := <-done:
		if err != nil {
			return none, err
		}
		return v, nil
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
}

// RoundTrip calls the ledger.
func (m *machine) RoundTrip(r *http.Request) (*http.Response, error) {
	return exchange(r.Context(), m, m.world.ttl/200, func() (*http.Response, error) {
		w := httptest.NewRecorder()
		m.world.ledger.ServeHTTP(w, r.WithContext(context.Background()))
		return w.Result(), nil
	})
}

// ask calls the store.
func ask[T any](ctx context.Context, m *machine, writes bool, op func(context.Context) (T, error)) (T, error) {
	down := fmt.Errorf("%w: the store is down", guard.ErrUnavailable)
	ctx, cancel := context.WithTimeoutCause(ctx, 10*time.Second, down)
	defer cancel()
	return exchange(ctx, m, m.world.faultOf(m.name).delay, func() (v T, err error) {
		if writes {
			m.world.locked.wait()
		}
		f := m.world.faultOf(m.name)
		if !f.refused && !f.silent {
			v, err = op(context.Background())
		}
		if f.silent || f.unanswered {
			<-ctx.Done()
		}
		if f.refused || f.silent || f.unanswered {
			return *new(T), down
		}
		return v, err
	})
}

func (m *machine) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	sent := time.Now()
	l, err := ask(ctx, m, true, func(ctx context.Context) (guard.Lease, error) { return m.Store.Acquire(ctx, r) })
	return countedFrom(sent, l), err
}

func (m *machine) Renew(ctx context.Context, old guard.Lease) (guard.Lease, error) {
	sent := time.Now()
	l, err := ask(ctx, m, true, func(ctx context.Context) (guard.Lease, error) { return m.Store.Renew(ctx, old) })
	return countedFrom(sent, l), err
}

// countedFrom ends l as a remote store would, which does not know how long its request was on the way.
func countedFrom(sent time.Time, l guard.Lease) guard.Lease {
	if until := guard.Until(sent, l.TTL); l.Until.After(until) {
		l.Until = until
	}
	return l
}

func (m *machine) Release(ctx context.Context, l guard.Lease) error {
	_, err := ask(ctx, m, true, func(ctx context.Context) (struct{}, error) { return struct{}{}, m.Store.Release(ctx, l) })
	return err
}

func (m *machine) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	return ask(ctx, m, true, func(ctx context.Context) (guard.Version, error) {
		if m.world.faultOf(m.name).stale {
			return guard.Version{}, &guard.LostError{Name: l.Name, Token: l.Token, Reason: guard.LostGone}
		}
		return m.Store.Save(ctx, l, v)
	})
}

func (m *machine) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	return ask(ctx, m, false, func(ctx context.Context) (guard.Saved, error) { return m.Store.Load(ctx, l) })
}

func (m *machine) Inspect(ctx context.Context, name string) (holders, queue []guard.State, err error) {
	both, err := ask(ctx, m, false, func(ctx context.Context) (both [2][]guard.State, err error) {
		both[0], both[1], err = m.Store.Inspect(ctx, name)
		return both, err
	})
	return both[0], both[1], err
}

// port is a listener whose connections pass through a machine.
type port struct {
	m        *machine
	incoming chan net.Conn
	open     context.Context
	close    context.CancelFunc
}

func (m *machine) listen() *port {
	p := &port{m: m, incoming: make(chan net.Conn)}
	p.open, p.close = context.WithCancel(context.Background())
	return p
}

func (p *port) dial(context.Context, string) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case p.incoming <- socket{server, p.m}:
		return client, nil
	case <-p.open.Done():
		return nil, net.ErrClosed
	}
}

func (p *port) Accept() (net.Conn, error) {
	select {
	case c := <-p.incoming:
		return c, nil
	case <-p.open.Done():
		return nil, net.ErrClosed
	}
}

func (p *port) Close() error { p.close(); return nil }
func (*port) Addr() net.Addr { return &net.UnixAddr{} }

type socket struct {
	net.Conn
	m *machine
}

func (s socket) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	if dead := s.m.pass(0); dead != nil {
		return 0, dead
	}
	return n, err
}

func (s socket) Write(b []byte) (int, error) {
	if err := s.m.pass(0); err != nil {
		return 0, err
	}
	return s.Conn.Write(b)
}

// barrier holds up goroutines while it is shut. The zero barrier is open.
type barrier struct {
	mu     sync.Mutex
	opened chan struct{}
}

func (b *barrier) shut() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.opened = make(chan struct{})
}

func (b *barrier) open() {
	b.mu.Lock()
	defer b.mu.Unlock()
	close(b.opened)
}

func (b *barrier) wait() {
	b.mu.Lock()
	opened := b.opened
	b.mu.Unlock()
	if opened != nil {
		<-opened
	}
}

package main

import (
	"context"
	"errors"
	"net"
	"runtime"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/bench/stats"
	"github.com/holdfast-go/holdfast/internal/bench/wire"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// effort says how exactly a row is measured.
type effort struct {
	trip             time.Duration // the round trip of the link
	calls, linkCalls int           // the most repetitions without the link and with it
	budget           time.Duration // Slow features get fewer repetitions, so that each series takes about this long.
}

// cost is what one repetition takes.
type cost struct {
	roundTrips, allocations int
	took                    time.Duration
}

// site is a server with a link before it.
type site struct {
	effort
	kind     storeKind
	command  *command
	server   *proc.Server
	link     *wire.Link
	listener net.Listener // of the link
}

func startSite(ctx context.Context, kind storeKind, command *command, e effort) (*site, error) {
	server, err := kind.start()
	if err != nil {
		return nil, err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		server.Close()
		return nil, err
	}
	s := &site{e, kind, command, server, &wire.Link{Target: server.Addr(), Trip: e.trip}, listener}
	go func() { _ = s.link.Serve(listener) }() // It returns when the listener is closed.
	return s, nil
}

func (s *site) close() {
	_ = s.listener.Close()
	s.server.Close()
}

// connect returns a replica, which the caller closes even after an error.
func (s *site) connect(ctx context.Context, addr string, opts ...guard.Option) (*replica, error) {
	r := &replica{addr: addr, command: s.command}
	err := s.kind.connect(r)
	if err != nil {
		return r, err
	}
	r.locks, err = guard.New(r.store, opts...)
	if err == nil {
		r.atClose(func() { _ = r.locks.Close(ctx) }) // A lock that is left goes with the next reset.
	}
	return r, err
}

// measure takes time and allocations without the link, whose own would count too, and then the round trips.
func (s *site) measure(ctx context.Context, f feature, size size) (c cost, err error) {
	if err := s.kind.reset(ctx, s.server.Addr()); err != nil {
		return c, err
	}
	other, err := s.connect(ctx, s.server.Addr(), guard.TTL(time.Hour)) // It renews nothing during the measurement.
	defer other.close()
	if err == nil && f.fill != nil {
		err = f.fill(ctx, other, size.n)
	}
	if err != nil {
		return c, err
	}
	t := trial{site: s, feature: f, size: size, other: other}
	err = t.repeat(ctx, s.server.Addr(), s.calls, func(repetitions []func() error) (err error) {
		c.allocations, c.took, err = s.allocationsAndTime(repetitions)
		return err
	})
	if err != nil {
		return c, err
	}
	err = t.repeat(ctx, s.listener.Addr().String(), s.linkCalls, func(repetitions []func() error) (err error) {
		c.roundTrips, err = s.roundTrips(repetitions)
		return err
	})
	return c, err
}

// allocationsAndTime returns the mean allocations, which include what a call leaves to the background, and the median time.
func (s *site) allocationsAndTime(repetitions []func() error) (allocations int, took time.Duration, err error) {
	times := make([]float64, len(repetitions))
	before, err := s.allocations()
	for i := 0; i < len(repetitions) && err == nil; i++ {
		began := time.Now()
		err = repetitions[i]()
		times[i] = float64(time.Since(began))
	}
	after, errAfter := s.allocations()
	return int(float64(after-before)/float64(len(times)) + .5), time.Duration(stats.Median(times)), errors.Join(err, errAfter)
}

// allocations returns those of this process and of the command so far.
func (s *site) allocations() (uint64, error) {
	ofCommand, err := s.command.allocations()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.Mallocs + ofCommand, err
}

// roundTrips returns the median, since a call that opens a connection takes more.
func (s *site) roundTrips(repetitions []func() error) (int, error) {
	counts := make([]float64, len(repetitions))
	for i, repetition := range repetitions {
		s.link.AwaitSilence()
		before := s.link.RoundTrips()
		if err := repetition(); err != nil {
			return 0, err
		}
		counts[i] = float64(s.link.RoundTrips() - before)
	}
	return int(stats.Median(counts) + .5), nil
}

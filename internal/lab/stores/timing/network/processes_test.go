package network_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
)

const (
	defaultTTL = 30 * time.Second

	// observeFor is longer than the TTL, so a lease that lasts has been renewed since the trouble began.
	observeFor = defaultTTL + 3*time.Second
)

// observer is called when the trouble has begun. For a holder, figure is the least time that a lease had
// left. For the others it is the time until their call succeeded.
type observer func() (figure time.Duration, err error)

// process is what runs in each cell.
type process struct {
	name    string
	prepare func(*client) observer // It is called while the network is in order.
	holds   bool                   // Its figure is that of a holder.

	// A quiet process has no spare connections, and has had an answer just before the trouble. A client's
	// keep-alive counts from that answer. The others have many connections that have been idle for a while.
	quiet bool
}

var processes = []process{
	{name: "1 lease", holds: true, prepare: func(c *client) observer { return c.hold(1) }},
	{name: "1 lease of a quiet process", holds: true, quiet: true, prepare: func(c *client) observer { return c.hold(1) }},
	{name: "1 lease of a busy process", holds: true, prepare: (*client).holdWhileBusy},
	{name: "20 leases that are due in turn", holds: true, prepare: (*client).holdInTurn},
	{name: "waiter", prepare: (*client).wait},
	{name: "new call", prepare: (*client).call},
	{name: "new call of a quiet process", quiet: true, prepare: (*client).call},
	{name: "short reads", prepare: (*client).read},
	{name: "100 leases", holds: true, prepare: func(c *client) observer { return c.hold(100) }}, // It takes the longest to prepare.
}

// busyHolders are as many as it takes to meet a fault that hits every second process.
var busyHolders = slices.Repeat([]process{{name: "1 lease of a busy process", holds: true, prepare: (*client).holdWhileBusy}}, 7)

// client is a process with the default options.
type client struct {
	t      *testing.T
	server server
	guard  *guard.Guard
	id     string // It keeps the names apart from those of other clients.

	leases []*guard.Lock
	apart  time.Duration // from the renewal of one lease to that of the next
}

func newClient(t *testing.T, s server, n *network) *client {
	g, err := guard.New(s.open(t, n))
	require.NoError(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = g.Close(ctx) // The cell has its verdict, so it need not wait for the releases.
	})
	for {
		c := &client{t: t, server: s, guard: g, id: rand.Text()[:8]}
		if s.affects == nil || s.affects(c.name(0)) {
			return c
		}
	}
}

// fillPools leaves each client with many idle connections, as a burst of calls does.
func fillPools(t *testing.T, n *network, clients []*client) {
	n.each(func(l *link.Link) { l.Delay(25*time.Millisecond, 25*time.Millisecond) })
	defer n.each((*link.Link).Pass)
	var burst sync.WaitGroup
	defer burst.Wait()
	for _, c := range clients {
		for i := range 16 {
			burst.Go(func() {
				_, _, err := guard.Holder(t.Context(), c.name(i))
				assert.NoError(t, err)
			})
		}
	}
}

// name returns one of the client's names. The one with the number 0 is on the shard that fails over.
func (c *client) name(number int) guard.Name { return c.guard.Name(c.id, fmt.Sprint(number)) }

// renewAtOnce starts the renewal of all leases, which then have the same age.
func (c *client) renewAtOnce(renewals *sync.WaitGroup) {
	for _, l := range c.leases {
		renewals.Go(func() { assert.NoError(c.t, l.Extend(c.t.Context())) })
	}
}

// spreadRenewals renews all leases but the first one again, each c.apart after the one before it.
func (c *client) spreadRenewals() {
	if c.apart == 0 {
		return
	}
	ticker := time.NewTicker(c.apart)
	defer ticker.Stop()
	for _, l := range c.leases[1:] {
		<-ticker.C
		assert.NoError(c.t, l.Extend(c.t.Context()))
	}
}

// requireNoRenewalSince makes sure that the first lease meets the trouble at its worst moment.
func (c *client) requireNoRenewalSince(renewed time.Time) {
	if len(c.leases) > 0 {
		require.WithinDuration(c.t, guard.Until(renewed, defaultTTL), c.leases[0].Until(), lead, "the trouble is late")
	}
}

// hearFromServerAt gets an answer on each connection, since the client of etcd takes turns with its three.
func (c *client) hearFromServerAt(at time.Time) {
	time.Sleep(time.Until(at))
	for range 3 {
		_, _, err := guard.Holder(c.t.Context(), c.name(0))
		assert.NoError(c.t, err)
	}
}

func nothing(context.Context) error { return nil }

// do takes a lock without a limit that the Guard could see.
func (c *client) do(name guard.Name) error {
	ctx, cancel := context.WithCancelCause(c.t.Context())
	defer cancel(nil)
	giveUp := time.AfterFunc(2*observeFor, func() { cancel(errors.New("it is still waiting")) })
	defer giveUp.Stop()
	return guard.Do(ctx, name, nothing)
}

// hold takes locks that have to stay.
func (c *client) hold(count int) observer {
	locks, errs := make([]*guard.Lock, count), make([]error, count)
	var all sync.WaitGroup
	for i := range locks {
		all.Go(func() { locks[i], errs[i] = guard.Acquire(c.t.Context(), c.name(i)) })
	}
	all.Wait()
	require.NoError(c.t, errors.Join(errs...))
	c.leases = locks

	return func() (time.Duration, error) {
		least := time.Hour
		for end := time.Now().Add(observeFor); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
			for _, l := range locks {
				if err := context.Cause(l.Context()); err != nil {
					return 0, err
				}
				least = min(least, time.Until(l.Until()))
			}
		}
		return least, nil
	}
}

// holdInTurn has a renewal due every half second, so its dials begin and time out one after the other.
func (c *client) holdInTurn() observer {
	c.apart = 500 * time.Millisecond
	return c.hold(20)
}

// holdWhileBusy also makes ten calls a second, which wait as long as a route does. They compete with the
// renewals for connections. Those that meet the trouble may fail, but one afterwards has to succeed.
func (c *client) holdWhileBusy() observer {
	observe := c.hold(1)
	return func() (time.Duration, error) {
		var calls sync.WaitGroup
		calls.Go(func() {
			for i := range 200 {
				calls.Go(func() { _ = guard.Do(c.t.Context(), c.name(1+i).Wait(5*time.Second), nothing) })
				time.Sleep(100 * time.Millisecond)
			}
		})
		least, err := observe()
		calls.Wait()
		return least, errors.Join(err, c.do(c.name(-1)))
	}
}

// wait queues behind a holder whose network stays in order, and who leaves when the trouble begins.
func (c *client) wait() observer {
	holder := newClient(c.t, c.server, &network{t: c.t})
	holder.id = c.id
	held, err := guard.Acquire(c.t.Context(), holder.name(0))
	require.NoError(c.t, err)
	done := make(chan error, 1)
	go func() { done <- c.do(c.name(0)) }()

	return func() (time.Duration, error) {
		began := time.Now()
		_ = held.Release() // In a restart this may fail, and the Guard then tries again.
		err := <-done
		return time.Since(began), err
	}
}

// call asks for a free lock.
func (c *client) call() observer {
	return func() (time.Duration, error) {
		began := time.Now()
		err := c.do(c.name(0))
		return time.Since(began), err
	}
}

// read repeats a read whose deadline is shorter than a slow login, until one succeeds.
func (c *client) read() observer {
	return func() (time.Duration, error) {
		began := time.Now()
		for {
			ctx, cancel := context.WithTimeout(c.t.Context(), 500*time.Millisecond)
			_, _, err := guard.Holder(ctx, c.name(0))
			cancel()
			if err == nil || time.Since(began) > observeFor {
				return time.Since(began), err
			}
			time.Sleep(500 * time.Millisecond)
		}
	}
}

package lottery

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/lab/faults/world"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// daemon is a server that runs as one process.
type daemon interface {
	Restart() error // It kills the process, and returns when a new one answers.
	Freeze() error
	Thaw() error
}

// serverFault lets a fault happen to the server, and returns what it did. It is given the Guard
// and the duration that were drawn for it.
type serverFault func(r *rand.Rand, to int, lasts time.Duration) (did string, err error)

// instant is a fault that has no duration.
func instant(do func() error) serverFault {
	return func(*rand.Rand, int, time.Duration) (string, error) { return "", do() }
}

// lasting is a fault that goes on for the duration that was drawn.
func lasting(do func(lasts time.Duration) error) serverFault {
	return func(_ *rand.Rand, _ int, lasts time.Duration) (string, error) {
		return fmt.Sprintf("for %v", lasts.Round(time.Millisecond)), do(lasts)
	}
}

// faultsOf returns the faults that every daemon has.
func faultsOf(d daemon) map[world.Fault]serverFault {
	return map[world.Fault]serverFault{
		Crash: instant(d.Restart),
		world.Freeze: lasting(func(lasts time.Duration) error {
			if err := d.Freeze(); err != nil {
				return err
			}
			time.Sleep(lasts)
			return d.Thaw()
		}),
	}
}

// remote is a ground without its open method: a server that each Guard reaches through a proxy.
type remote struct {
	tb     testing.TB
	faults map[world.Fault]serverFault // All others happen to a link.

	links   [][]*link.Link // of each Guard, one for each server
	one     sync.Mutex     // The server has one fault at a time.
	answers answers
}

// link returns the address at which the next Guard reaches the server.
func (m *remote) link(server string) string { return m.linkAll(server)[0] }

// linkAll is link for the servers of a cluster.
func (m *remote) linkAll(servers ...string) (addresses []string) {
	var links []*link.Link
	for _, server := range servers {
		l := link.Start(m.tb, server)
		links, addresses = append(links, l), append(addresses, l.Addr())
	}
	m.links = append(m.links, links)
	return addresses
}

// opened connects a store, and returns the results of a ground's open method.
func (m *remote) opened(store guard.Store) (guard.Store, func(context.Context), error) {
	timed := guard.Stack(store, m.answers.layer)
	connect(timed)
	return timed, func(context.Context) {}, nil
}

func (m *remote) paused(since time.Time) time.Duration {
	return redistest.Paused(since) + 2*m.answers.slowest()
}

func (m *remote) stallNext(to int, d link.Direction) stalled {
	return link.StallNext(d, m.links[to]...)
}

func (m *remote) heal() {
	for _, l := range slices.Concat(m.links...) {
		l.Pass()
	}
}

func (m *remote) happen(ctx context.Context, r *rand.Rand, f world.Fault, to int) (did string, err error) {
	const ttl = time.Second
	lasts := world.Lasts(r, ttl)
	switch {
	case f == Dies:
		// A link that was only blocked would open again at the end of another fault.
		for _, l := range m.links[to] {
			l.Retarget(link.NoServer)
			l.Reset()
		}
		return fmt.Sprint("guard ", to), nil
	case m.faults[f] == nil:
		did = fmt.Sprintf("guard %d for %v", to, lasts.Round(time.Millisecond))
		return did, world.Disturb(r, m.links[to], f, lasts, ttl/8)
	}
	m.one.Lock()
	defer m.one.Unlock()
	if ctx.Err() != nil {
		return "not any more", nil
	}
	return m.faults[f](r, to, lasts)
}

package lottery

import (
	"context"
	"fmt"
	"math/rand/v2"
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

// remote is a ground without its open method: a daemon that each Guard reaches through a proxy.
type remote struct {
	tb     testing.TB
	daemon daemon
	more   map[world.Fault]func(lasts time.Duration) error // faults that only this kind of server has

	links   []*link.Link // of each Guard
	one     sync.Mutex   // The server has one fault at a time.
	answers answers
}

// link returns the address at which the next Guard reaches the server.
func (m *remote) link(server string) string {
	l := link.Start(m.tb, server)
	m.links = append(m.links, l)
	return l.Addr()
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

func (m *remote) heal() {
	for _, l := range m.links {
		l.Pass()
	}
}

func (m *remote) happen(ctx context.Context, r *rand.Rand, f world.Fault, to int) (did string, err error) {
	const ttl = time.Second
	lasts := world.Lasts(r, ttl)
	did = fmt.Sprintf("for %v", lasts.Round(time.Millisecond))
	switch {
	case f == Dies:
		// A link that was only blocked would open again at the end of another fault.
		m.links[to].Retarget(link.NoServer)
		m.links[to].Reset()
		return fmt.Sprint("guard ", to), nil
	case f != world.Freeze && f != Crash && m.more[f] == nil:
		return fmt.Sprintf("guard %d %s", to, did), world.Disturb(r, m.links[to:to+1], f, lasts, ttl/8)
	}
	m.one.Lock()
	defer m.one.Unlock()
	switch {
	case ctx.Err() != nil:
		return "not any more", nil
	case f == Crash:
		return "", m.daemon.Restart()
	case f != world.Freeze:
		return "", m.more[f](lasts)
	}
	if err := m.daemon.Freeze(); err != nil {
		return "", err
	}
	time.Sleep(lasts)
	return did, m.daemon.Thaw()
}

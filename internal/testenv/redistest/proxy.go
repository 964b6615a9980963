package redistest

import (
	"context"
	"maps"
	"net"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/internal/testenv/link"
)

// Proxy is a [link.Link] that understands RESP. It counts commands, and Swallow and its relatives
// make faults in single ones, which [link.Link.Pass] does not end. All methods may be called
// concurrently. CLIENT REPLY must not be used through a proxy.
type Proxy struct {
	*link.Link

	t testing.TB

	mu       sync.Mutex
	faults   []*Fault
	commands map[string]int64
}

// NewProxy opens a proxy in front of target, host:port, for the rest of the test.
func NewProxy(t testing.TB, target string) *Proxy {
	t.Helper()
	p := &Proxy{t: t, commands: make(map[string]int64)}
	p.Link = link.StartWith(t, target, func(c *link.Conn) link.Step { return (&conn{Conn: c, proxy: p}).step })
	return p
}

// Client returns a new client that goes through the proxy, closed at the end
// of t. Each edit may change its options first.
func (p *Proxy) Client(t testing.TB, edit ...func(*redis.Options)) *redis.Client {
	return ClientAt(t, p.Addr(), edit...)
}

// ClientAt is [Proxy.Client] for any address, such as that of a plain link.
func ClientAt(t testing.TB, addr string, edit ...func(*redis.Options)) *redis.Client {
	return newClient(t, &redis.Options{Addr: addr}, edit)
}

// Through returns a dialer for client options that reaches the servers behind
// proxies through them, also where a Cluster names the servers' own addresses.
// Other addresses are dialed directly.
func Through(proxies ...*Proxy) func(ctx context.Context, network, addr string) (net.Conn, error) {
	by := make(map[string]string)
	for _, p := range proxies {
		by[p.Target()] = p.Addr()
	}
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if via, ok := by[addr]; ok {
			addr = via
		}
		var d net.Dialer
		return d.DialContext(ctx, network, addr)
	}
}

// Commands returns how many requests of each name arrived from clients since
// the start or [Proxy.ResetCommands], by lower case name. What a request does
// inside a script is not seen here; see [Server.CommandStats].
func (p *Proxy) Commands() map[string]int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.commands)
}

// ResetCommands sets the counts of [Proxy.Commands] to zero.
func (p *Proxy) ResetCommands() {
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.commands)
}

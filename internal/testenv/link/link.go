// Package link is a TCP proxy with faults, for any protocol.
//
//	l := link.Start(t, server)   // Clients connect to l.Addr().
//	l.Stall()                    // Bytes are held both ways,
//	l.Pass()                     // and arrive now.
//
// Faults in single requests need a [Protocol]. Package redistest has one for Redis.
package link

import (
	"fmt"
	"log"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// NoServer is the target of a link that accepts each connection and closes it at once,
// as a load balancer without a backend does.
const NoServer = "none"

const dialLimit = 10 * time.Second

// Link is a proxy before one server whose behaviour a test can change while it
// is in use. It starts in good order; Delay, Throttle, the Stall methods and Refuse
// change it until Pass. All methods may be called concurrently.
//
// Changes hold for every byte not yet delivered when the method returns,
// whatever connection it is on.
type Link struct {
	addr         string
	port         int
	protocol     Protocol
	report       func(...any)    // It gets the errors of Pass and Refuse.
	wg           sync.WaitGroup  // the goroutines of all connections, and the listener's
	reads, bytes [2]atomic.Int64 // by direction

	// delivering is held for reading by every write to a connection, and for
	// writing by a change, so that no byte slips out after the change.
	delivering sync.RWMutex

	mu       sync.Mutex
	target   string
	mode     mode
	changed  chan struct{} // closed and replaced with every change of mode
	listener net.Listener  // nil while refusing
	conns    map[*Conn]struct{}
	stalls   []*Stalled
	accepted int
	closed   bool
}

// Start opens a link for the rest of the test. target is host:port, unix://path or [NoServer].
func Start(t testing.TB, target string) *Link {
	t.Helper()
	return StartWith(t, target, unread)
}

// StartWith is [Start] for a link whose bytes pass through protocol.
func StartWith(t testing.TB, target string, protocol Protocol) *Link {
	t.Helper()
	l, err := open(target, protocol, t.Error)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Close)
	return l
}

// Open is [Start] outside a test. The caller must call [Link.Close] once.
func Open(target string) (*Link, error) { return open(target, unread, log.Print) }

func open(target string, protocol Protocol, report func(...any)) (l *Link, err error) {
	l = &Link{protocol: protocol, report: report, target: target, changed: make(chan struct{}), conns: map[*Conn]struct{}{}}
	l.port, err = proc.OnPort(false, func(port int) error {
		l.addr = proc.Loopback(port)
		return l.listen()
	})
	if err != nil {
		return nil, err
	}
	return l, nil
}

// Close resets all connections, and returns when everything that the link started has ended.
func (l *Link) Close() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.Refuse()
	l.Reset()
	l.wg.Wait()
	proc.GivePort(l.port)
}

// Addr returns host:port to connect to instead of the server's; it never changes.
func (l *Link) Addr() string { return l.addr }

// Target returns where new connections lead.
func (l *Link) Target() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.target
}

// Connections returns how many connections were accepted so far, and how many
// of them are open.
func (l *Link) Connections() (accepted, open int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.accepted, len(l.conns)
}

// Counts returns how many writes of clients have reached the link so far, and how many bytes from
// clients and from the server. A client on one goroutine writes once for each round trip.
func (l *Link) Counts() (writes, sent, received int64) {
	return l.reads[ToServer].Load(), l.bytes[ToServer].Load(), l.bytes[ToClient].Load()
}

// listen accepts connections unless it does already.
func (l *Link) listen() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.listener != nil || l.closed {
		return nil
	}
	listener, err := net.Listen("tcp", l.addr)
	if err != nil {
		return fmt.Errorf("link: %w: %w", proc.ErrPortTaken, err)
	}
	l.listener = listener
	l.wg.Go(func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			l.mu.Lock()
			l.accepted++
			l.mu.Unlock()
			l.wg.Go(func() { l.serve(client.(socket)) })
		}
	})
	return nil
}

// serve connects client to the server. If the server is down, the client is reset.
func (l *Link) serve(client socket) {
	network, target := "tcp", l.Target()
	if target == NoServer {
		_ = client.Close()
		return
	}
	if path, ok := strings.CutPrefix(target, "unix://"); ok {
		network, target = "unix", path
	}
	server, err := net.DialTimeout(network, target, dialLimit)
	if err != nil {
		reset(client)
		return
	}
	c := newConn(l, client, server.(socket))
	l.mu.Lock()
	l.conns[c] = struct{}{}
	closed := l.closed
	l.mu.Unlock()
	if closed {
		c.abort()
	}
	c.run()
	l.mu.Lock()
	delete(l.conns, c)
	l.mu.Unlock()
}

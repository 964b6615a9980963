// Package wire is a TCP proxy that adds an exact delay, and counts round trips. The link of the tests waits on Go's timers,
// which can be a millisecond late, and so would make a round trip of 2 ms up to twice as long.
package wire

import (
	"bytes"
	"net"
	"sync/atomic"
	"time"
)

// inTransit is how many packets may be on their way before senders have to wait.
const inTransit = 1 << 16

// Link connects clients to Target, with half of Trip in each direction.
type Link struct {
	Target string
	Trip   time.Duration

	answered atomic.Int64 // the greatest depth of a packet that has reached a client
	packets  atomic.Int64
}

type packet struct {
	due  time.Time
	to   net.Conn
	data []byte // It is nil at the end of the stream.

	// A packet's depth is the length of the longest chain of requests that may have led to it. Its delivery raises reaches to that.
	depth   int64
	reaches *atomic.Int64
}

// RoundTrips returns how many round trips have followed each other so far. Concurrent requests count once, on whichever
// connections they travel. The count is too high unless Trip is long beside the time that clients and the server need.
func (l *Link) RoundTrips() int { return int(l.answered.Load()) }

// AwaitSilence returns once nothing has been sent for a little more than a round trip.
func (l *Link) AwaitSilence() {
	for seen := int64(-1); seen != l.packets.Load(); {
		seen = l.packets.Load()
		time.Sleep(l.Trip * 3 / 2)
	}
}

// Serve accepts clients until listener fails. It is meant for a short-lived process, since it does not end its goroutines.
// One of them delivers for all connections, so a peer that stops reading holds up the others once its buffer is full.
func (l *Link) Serve(listener net.Listener) error {
	packets := make(chan packet, inTransit)
	go deliver(packets)
	for {
		client, err := listener.Accept()
		if err != nil {
			return err
		}
		server, err := net.Dial("tcp", l.Target)
		if err != nil {
			_ = client.Close()
			continue
		}
		var requested atomic.Int64
		go l.carry(client, packets, func() packet { return packet{to: server, depth: l.answered.Load() + 1, reaches: &requested} })
		go l.carry(server, packets, func() packet { return packet{to: client, depth: requested.Load(), reaches: &l.answered} })
	}
}

// carry sends what it reads in the packets that address returns.
func (l *Link) carry(from net.Conn, packets chan<- packet, address func() packet) {
	buf := make([]byte, 32<<10)
	for {
		n, err := from.Read(buf)
		p := address()
		if err != nil {
			packets <- p
			return
		}
		p.due, p.data = time.Now().Add(l.Trip/2), bytes.Clone(buf[:n])
		l.packets.Add(1)
		packets <- p
	}
}

// deliver takes the packets in order, which is also the order in which they are due.
func deliver(packets <-chan packet) {
	defer PinThread()()
	for p := range packets {
		SleepUntil(p.due)
		if p.data == nil {
			_ = p.to.Close()
			continue
		}
		p.reaches.Store(max(p.reaches.Load(), p.depth))
		_, _ = p.to.Write(p.data) // The reader of that connection sees the error too.
	}
}

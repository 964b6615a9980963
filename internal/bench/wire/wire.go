// Package wire is a TCP proxy that adds an exact delay. The link of the tests waits on Go's timers,
// which can be a millisecond late, and so would make a round trip of 2 ms up to twice as long.
package wire

import (
	"bytes"
	"net"
	"time"
)

// inTransit is how many packets may be on their way before senders have to wait.
const inTransit = 1 << 16

type packet struct {
	due  time.Time
	to   net.Conn
	data []byte // It is nil at the end of the stream.
}

// Serve connects the clients of l to target, with half of trip in each direction. It returns when l
// fails. It is meant to have a process to itself, since it does not end its goroutines. One of them
// delivers for all connections, so a peer that stops reading holds up the others once its buffer is full.
func Serve(l net.Listener, target string, trip time.Duration) error {
	packets := make(chan packet, inTransit)
	go deliver(packets)
	for {
		client, err := l.Accept()
		if err != nil {
			return err
		}
		server, err := net.Dial("tcp", target)
		if err != nil {
			_ = client.Close()
			continue
		}
		go carry(client, server, trip/2, packets)
		go carry(server, client, trip/2, packets)
	}
}

func carry(from, to net.Conn, delay time.Duration, packets chan<- packet) {
	buf := make([]byte, 32<<10)
	for {
		n, err := from.Read(buf)
		if err != nil {
			packets <- packet{to: to}
			return
		}
		packets <- packet{due: time.Now().Add(delay), to: to, data: bytes.Clone(buf[:n])}
	}
}

// deliver takes the packets in order, which is also the order in which they are due.
func deliver(packets <-chan packet) {
	defer PinThread()()
	for p := range packets {
		SleepUntil(p.due)
		if p.data == nil {
			_ = p.to.Close()
		} else {
			_, _ = p.to.Write(p.data) // The reader of that connection sees the error too.
		}
	}
}

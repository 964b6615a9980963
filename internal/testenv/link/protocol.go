package link

import (
	"bufio"
	"bytes"
)

// Direction is the way that bytes travel.
type Direction int

// Requests travel to the server, and replies to the client.
const (
	ToServer Direction = iota
	ToClient
)

// Protocol decides what becomes of the bytes on a link. It is called for each new connection.
type Protocol func(*Conn) Step

// Step reads the next message that travels in direction d, and usually passes it to [Conn.Send].
// One goroutine for each direction calls it again and again. An error ends that direction: the
// receiver sees the end of the stream after EOF, and a reset after any other error.
type Step func(d Direction, r *bufio.Reader) error

func unread(c *Conn) Step { return c.Forward }

// Forward is the [Step] that sends whatever has arrived.
func (c *Conn) Forward(d Direction, r *bufio.Reader) error {
	if _, err := r.Peek(1); err != nil {
		return err
	}
	arrived, _ := r.Peek(r.Buffered())
	c.Send(d, bytes.Clone(arrived))
	_, err := r.Discard(len(arrived))
	return err
}

// Send queues b, which must not be empty. It is delivered when the faults of the link allow that.
func (c *Conn) Send(d Direction, b []byte) { c.push(d, packet{bytes: b}) }

// Hold is Send, but keeps b and all that follows it until release is closed.
func (c *Conn) Hold(d Direction, b []byte, release <-chan struct{}) {
	c.push(d, packet{bytes: b, until: release})
}

// Mute drops all that is sent to the client from now on, even the end of the stream.
func (c *Conn) Mute() { c.mute.Store(true) }

// HangUp ends the connection for both sides, after what they were sent before.
func (c *Conn) HangUp() {
	c.push(ToClient, packet{})
	c.push(ToServer, packet{})
	c.Mute()
}

package work

import (
	"bufio"
	"encoding/gob"
	"fmt"
	"net"

	"github.com/holdfast-go/holdfast/internal/bench/place"
	"github.com/holdfast-go/holdfast/internal/bench/wire"
)

// eachLink calls measure for each shape. If the shape has a round trip, the sessions that it opens
// reach each of its servers across such a link.
func (r *Run) eachLink(l Load, measure func(Shape, Load) error) error {
	for _, shape := range l.Shapes {
		if err := r.acrossLink(shape, func() error { return measure(shape, l) }); err != nil {
			return err
		}
	}
	return nil
}

// acrossLink runs each link in a child process, so that it does not share the contestants' scheduler and heap.
func (r *Run) acrossLink(shape Shape, measure func() error) error {
	if shape.RTT == 0 {
		return measure()
	}
	defer func() { r.links = nil }()
	for _, s := range r.Servers[:max(shape.Nodes, 1)] {
		link, err := spawn(job{LinkTo: s.Addr(), Shape: shape}, 10*hangs)
		if err != nil {
			return fmt.Errorf("link: %w", err)
		}
		defer link.Kill()
		if err := place.Server(link.Process.Pid); err != nil {
			return err
		}
		r.links = append(r.links, link.ready.Addr)
	}
	return measure()
}

// serveLink is the child's side. It reports its address, and serves until the parent is gone.
func (j job) serveLink(say *gob.Encoder, heard *bufio.Reader) error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	go func() {
		_, _ = heard.ReadByte() // The parent sends nothing, so this returns at its end.
		_ = l.Close()
	}()
	if err := say.Encode(report{Addr: l.Addr().String()}); err != nil {
		return err
	}
	return (&wire.Link{Target: j.LinkTo, Trip: j.Shape.RTT}).Serve(l)
}

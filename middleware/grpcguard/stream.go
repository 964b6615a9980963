package grpcguard

import (
	"context"
	"errors"
	"io"
	"reflect"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/holdfast-go/holdfast/guard"
)

// first reads the message that names the lock, nil if the lock needs none.
func (c call) first(ss grpc.ServerStream) (any, error) {
	if c.blind {
		return nil, nil
	}
	if c.fresh == nil {
		return nil, c.refuse(ss.Context(), invalid("%s: a stream whose message type is not known; use Method or Metadata", c.method))
	}
	m := c.fresh()
	err := ss.RecvMsg(m)
	if errors.Is(err, io.EOF) {
		return nil, c.refuse(ss.Context(), lacks("the stream ended before its first message"))
	}
	return m, err
}

// stream is the handler's side of a stream under a lock.
type stream struct {
	grpc.ServerStream
	ctx        context.Context // of the work
	first      any             // was read for its key and not received yet
	send, recv aside
}

func newStream(ctx context.Context, ss grpc.ServerStream, first any) *stream {
	return &stream{ServerStream: ss, ctx: ctx, first: first, send: newAside(ss.SendMsg), recv: newAside(ss.RecvMsg)}
}

// serve runs the handler. A stream that was cancelled may lack messages, so it never ends with OK.
func (s *stream) serve(srv any, handler grpc.StreamHandler) error {
	if err := handler(srv, s); err != nil {
		return err
	}
	return s.lost()
}

func (s *stream) Context() context.Context { return s.ctx }

func (s *stream) SendMsg(m any) error { return s.call(&s.send, m) }

func (s *stream) RecvMsg(m any) error {
	first := s.first
	if first == nil {
		return s.call(&s.recv, m)
	}
	s.first = nil
	if err := s.lost(); err != nil {
		return err
	}
	return copyMessage(m, first)
}

// call returns what a returns for m, or the loss of the lease if that comes first. Then m stays
// with a until the handler has returned, which ends the stream.
func (s *stream) call(a *aside, m any) error {
	if err := s.lost(); err != nil {
		return err
	}
	if !a.runs {
		a.runs = true
		go a.run(s.ctx.Done())
	}
	var r result
	select {
	case a.in <- m:
		select {
		case r = <-a.out:
		case <-s.ctx.Done():
			if err := s.lost(); err != nil {
				return err
			}
			r = <-a.out // the client's end of the call: it ends the wait, too
		}
	case <-s.ctx.Done():
		if err := s.lost(); err != nil {
			return err
		}
		r = a.try(m) // on a stream that has ended
	}
	if r.panic != nil {
		panic(r.panic)
	}
	if err := s.lost(); err != nil {
		return err
	}
	return r.err
}

// lost returns an error once a lost lease or a shutdown has ended the stream.
func (s *stream) lost() error {
	if s.ctx.Err() == nil {
		return nil
	}
	switch cause := context.Cause(s.ctx); {
	case errors.Is(cause, guard.ErrLost):
		return lossOf(cause).endStream(cause)
	case errors.Is(cause, errDismissed):
		return dismissed.endStream(cause)
	}
	return nil
}

func copyMessage(to, from any) error {
	if reflect.TypeOf(to) != reflect.TypeOf(from) {
		return misconfigured.fail(invalid("the handler receives a %T, the rule is for a %T", to, from), 0)
	}
	if pm, ok := to.(proto.Message); ok {
		proto.Reset(pm)
		proto.Merge(pm, from.(proto.Message))
		return nil
	}
	reflect.ValueOf(to).Elem().Set(reflect.ValueOf(from).Elem())
	return nil
}

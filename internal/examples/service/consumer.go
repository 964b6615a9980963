package main

import (
	"context"

	"github.com/holdfast-go/holdfast/guard"
)

// queue is the client of a message broker.
type queue interface {
	// Receive waits for the next message, or until ctx ends.
	Receive(ctx context.Context) (string, error)
	// Handle processes a message and acknowledges it. An error ends the consumer.
	Handle(ctx context.Context, message string) error
}

// consume takes messages until stopping ends, and finishes the one that it has by then. Like a job or a
// leader, it then returns guard.ErrClosed.
func consume(stopping context.Context, locks *guard.Guard, messages queue) error {
	next := func() error {
		// Tracking begins first, so that no message is taken and then refused.
		work, done, err := locks.Track(context.WithoutCancel(stopping))
		if err != nil {
			return err
		}
		defer done()
		message, err := messages.Receive(stopping)
		if err == nil {
			return messages.Handle(work, message)
		}
		if stopping.Err() != nil {
			return guard.ErrClosed
		}
		return err
	}
	for stopping.Err() == nil {
		if err := next(); err != nil {
			return err
		}
	}
	return guard.ErrClosed
}

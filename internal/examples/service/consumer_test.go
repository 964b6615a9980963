package main

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// backlog hands out the messages that it has without looking at the context. Each needs 10 s, and then a lock.
type backlog struct {
	locks                 *guard.Guard
	size, taken, finished int
}

func (b *backlog) Receive(ctx context.Context) (string, error) {
	if b.taken == b.size {
		<-ctx.Done()
		return "", ctx.Err()
	}
	b.taken++
	return "order", nil
}

func (b *backlog) Handle(ctx context.Context, message string) error {
	time.Sleep(10 * time.Second)
	return guard.Do(ctx, b.locks.Name(message), func(context.Context) error {
		b.finished++
		return nil
	})
}

func TestAConsumerFinishesItsMessageAndTakesNoOtherAfterTheSignal(t *testing.T) {
	for size, want := range map[int]int{0: 0, 100: 1} {
		for _, lastRequest := range []time.Duration{0, 20 * time.Second} {
			synctest.Test(t, func(t *testing.T) {
				locks, err := guard.New(memstore.New())
				require.NoError(t, err)
				stopping, signal := context.WithCancel(t.Context())
				messages, consumed := &backlog{locks: locks, size: size}, make(chan error, 1)
				go func() { consumed <- consume(stopping, locks, messages) }()
				time.Sleep(time.Second)

				signal()
				drain, cancel := context.WithTimeout(t.Context(), 25*time.Second)
				defer cancel()
				require.NoError(t, locks.ShutdownWith(drain, func(context.Context) error {
					time.Sleep(lastRequest)
					return nil
				}))
				require.ErrorIs(t, <-consumed, guard.ErrClosed)
				assert.Equal(t, want, messages.taken)
				assert.Equal(t, want, messages.finished)
			})
		}
	}
}

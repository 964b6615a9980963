package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/lab/compat/protocol"
)

// pausingSaver stops a write after all checks of the Guard, so that only the store can refuse it.
type pausingSaver struct {
	guard.Store
	guard.Saver
	pause func()
}

func (s *pausingSaver) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	s.pause()
	return s.Saver.Save(context.WithoutCancel(ctx), l, v)
}

func (r *replica) increment(ctx context.Context, c call) (result protocol.Event, err error) {
	pause := sync.OnceFunc(func() {
		c.report(protocol.Event{Entered: true, Token: result.Token})
		<-c.leave
	})
	// The TTL is short because others have to wait for the lease of a killed or frozen holder.
	locks, err := guard.New(&pausingSaver{r.store, r.store.(guard.Saver), pause}, guard.TTL(time.Second))
	if err != nil {
		return result, err
	}
	name := locks.Name(c.Name...)
	err = guard.Do(ctx, name, func(ctx context.Context) error {
		result.Token = int64(fence.From(ctx))
		count, _, err := guard.Load[int](ctx, name)
		if err != nil {
			return err
		}
		if err = guard.Save(ctx, name, time.Hour, count+1); err == nil {
			result.Count = count + 1
		}
		return err
	})
	if errors.Is(err, guard.ErrLost) {
		err = nil
	}
	return result, err
}

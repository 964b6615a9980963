package redisstore_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// A subscription opens with the first waiter and closes some time after the last.
func TestTheSubscriptionComesAndGoesWithTheWaiters(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t)
	a, b := newGuard(t, rdb), newGuard(t, rdb)
	channels := func() int { return len(rdb.PubSubChannels(context.Background(), "*").Val()) }
	require.NoError(t, guard.Do(t.Context(), b.Name("x"), nothing))
	assert.Zero(t, channels())
	held, err := guard.Acquire(t.Context(), a.Name("x"))
	require.NoError(t, err)
	done := make(chan error, 1)
	go func() { done <- guard.Do(t.Context(), b.Name("x"), nothing) }()
	isQueued(t, rdb, "x", 1)
	eventually(t, "subscribed", func() bool { return channels() == 1 })
	require.NoError(t, held.Release())
	require.NoError(t, <-done)
	eventually(t, "closed", func() bool { return channels() == 0 })
}

// A waiter that is told to give up at once is forgotten: its place in the
// process must not keep the subscription open for ever.
func TestARefusedWaiterDoesNotKeepTheSubscription(t *testing.T) {
	t.Parallel()
	for how, refuse := range map[string]func(*redistest.Proxy) *redistest.Fault{
		"OOM": func(p *redistest.Proxy) *redistest.Fault {
			return p.Answer(every(call(t, "acquire_or_queue")), "-OOM command not allowed when used memory > 'maxmemory'.")
		},
		"NOPERM": func(p *redistest.Proxy) *redistest.Fault {
			return p.Answer(every(call(t, "acquire_or_queue")), "-NOPERM this user has no permissions")
		},
		"tombstone": func(p *redistest.Proxy) *redistest.Fault {
			m := call(t, "acquire_or_queue")
			m.Times = 3
			return p.Answer(m, "+T")
		},
	} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			s := redistest.Start(t)
			direct := s.Client(t)
			load(t, direct)
			p := redistest.NewProxy(t, s.Addr())
			g := newGuard(t, p.Client(t))
			held, err := guard.Acquire(t.Context(), newGuard(t, direct).Name("x"))
			require.NoError(t, err)
			f := refuse(p)
			for range 3 {
				ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
				err := guard.Do(ctx, g.Name("x"), unreached(t))
				cancel()
				require.Error(t, err)
			}
			f.End()
			require.NoError(t, held.Release())
			eventually(t, "the subscription closes", func() bool { return len(direct.PubSubChannels(t.Context(), "*").Val()) == 0 })
		})
	}
}

func TestASilentSubscriptionIsReplaced(t *testing.T) {
	t.Parallel()
	p := redistest.NewProxy(t, redistest.Start(t).Addr())
	s := newStore(t, p.Client(t))
	redisstore.PingAfter(s, 50*time.Millisecond)
	p.Swallow(redistest.Match{Command: "PING"})
	acquire(t, s, request("x"))
	queued(t, s, request("x"))
	eventually(t, "a second subscription", func() bool { return p.Commands()["subscribe"] > 1 })
}

// SUBSCRIBE gets no answer, and all else works. Calls once waited for it first, and
// those with little time did not get a free name.
func TestNobodyWaitsForTheSubscription(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	link := redistest.NewProxy(t, s.Addr())
	link.Swallow(redistest.Match{Command: "SUBSCRIBE", Times: -1})
	other, g := newGuard(t, s.Client(t)), newGuard(t, link.Client(t))
	short := func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 80*time.Millisecond)
		defer cancel()
		return guard.Do(ctx, g.Name("x"), nothing)
	}
	held, err := guard.Acquire(t.Context(), other.Name("x"))
	require.NoError(t, err)
	eventually(t, "80 ms are enough to hear that it is held", func() bool { return errors.Is(short(), guard.ErrHeld) })
	require.NoError(t, held.Release())
	eventually(t, "80 ms are enough to get it", func() bool { return short() == nil })
}

// Who waits has a connection of its own for messages, which a hook sees, too.
func TestAHookThatPanicsForTheSubscriptionIsContained(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t)
	hook := &buggy{}
	rdb.AddHook(hook)
	a, b := newGuard(t, s.Client(t)), newGuard(t, rdb)
	require.NoError(t, guard.Do(t.Context(), b.Name("y"), nothing)) // there is a connection
	held, err := guard.Acquire(t.Context(), a.Name("x"))
	require.NoError(t, err)
	hook.dials.Store(true)
	time.AfterFunc(50*time.Millisecond, func() { _ = held.Release() })
	_ = guard.Do(t.Context(), b.Name("x"), nothing) // it may need another connection, too
	hook.dials.Store(false)
	require.NoError(t, guard.Do(t.Context(), b.Name("x"), nothing))
}

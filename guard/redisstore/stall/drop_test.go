package stall_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
)

// neverTimesOut leaves it to the store to get past a dead connection.
var neverTimesOut = redis.Options{ReadTimeout: 3 * time.Minute}

// clientWithPool returns a client with that many idle connections.
func (s *server) clientWithPool(t *testing.T, idle int) *redis.Client {
	rdb := s.client(t, neverTimesOut)
	require.NoError(t, rdb.Ping(t.Context()).Err()) // The first login holds a mutex, which would stop the virtual clock.
	var pings sync.WaitGroup
	for range idle {
		pings.Go(func() { assert.NoError(t, rdb.Ping(t.Context()).Err()) })
	}
	pings.Wait()
	return rdb
}

// answerLateAndDrop stalls the server during a read. No prompt answer follows, so the checks have their full pause.
func (s *server) answerLateAndDrop(t *testing.T, name guard.Name, stall time.Duration) {
	_, _, err := guard.Holder(t.Context(), name) // The server has to know the script.
	require.NoError(t, err)
	s.occupy(stall)
	_, _, err = guard.Holder(t.Context(), name)
	require.NoError(t, err)
	s.drop()
}

func TestALateAnswerFollowedByADropCostsNoLease(t *testing.T) {
	for name, tc := range map[string]struct {
		ttl, stall time.Duration
		options    []guard.Option
	}{
		"1.5 s":               {ttl: 1500 * ms, stall: 150 * ms},
		"1.5 s, a long stall": {ttl: 1500 * ms, stall: 630 * ms},
		"1.5 s, a permit":     {ttl: 1500 * ms, stall: 300 * ms, options: []guard.Option{guard.AtMost(2)}},
		"4 s":                 {ttl: 4 * time.Second, stall: 900 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, s *server) {
				play := func(idle int, busy bool, age time.Duration) {
					rdb := s.clientWithPool(t, idle)
					locks := newGuard(t, rdb, guard.TTL(tc.ttl)).With(tc.options...)
					name := locks.Name(fmt.Sprint(idle, busy, age))
					held, err := hold(t.Context(), rdb, name)
					require.NoError(t, err)
					defer held.Release()
					require.NoError(t, held.Extend(t.Context())) // The server has to know the script.

					time.Sleep(age)
					s.answerLateAndDrop(t, name, tc.stall)
					if busy { // This request takes a dead connection before the renewal does.
						_, _ = guard.Try(t.Context(), locks.Name("other"), nothing)
					}
					time.Sleep(2 * tc.ttl)
					assert.NoError(t, context.Cause(held.Context()), "%d connections, busy: %t, the lease's age: %v", idle, busy, age)
				}
				for age := time.Duration(0); age < tc.ttl/3; age += tc.ttl / 30 {
					for _, idle := range []int{1, 8} {
						play(idle, false, age)
						play(idle, true, age)
					}
				}
			})
		})
	}
}

// Both a call and the check are dialling when the drop comes, and these dials outlast the lease.
func TestDroppedHandshakesCostNoLease(t *testing.T) {
	simulate(t, func(t *testing.T, s *server) {
		for _, ttl := range []time.Duration{1500 * ms, 3 * time.Second, 5 * time.Second} {
			rdb := s.clientWithPool(t, 1)
			locks := newGuard(t, rdb, guard.TTL(ttl))
			held, err := hold(t.Context(), rdb, locks.Name(ttl.String()))
			require.NoError(t, err)

			s.drop()
			s.occupy(200 * ms)
			for i := range 3 {
				go guard.Try(t.Context(), locks.Name(fmt.Sprint(ttl, i)), nothing)
				time.Sleep(40 * ms)
			}
			s.drop()
			time.Sleep(2 * ttl)
			assert.NoError(t, held.Release(), ttl)
		}
	})
}

// Nothing renews a lease while its release is under way.
func TestALateAnswerFollowedByADropCostsNoCoolDown(t *testing.T) {
	simulate(t, func(t *testing.T, s *server) {
		store, err := redisstore.New(s.clientWithPool(t, 8))
		require.NoError(t, err)
		locks, err := guard.New(store)
		require.NoError(t, err)
		lease, err := store.Acquire(t.Context(), guard.Request{Name: "x", Owner: strings.Repeat("a", 22), TTL: 3 * time.Second})
		require.NoError(t, err)

		s.answerLateAndDrop(t, locks.Name("x"), 900*ms)
		lease.Rest = time.Hour
		require.NoError(t, store.Release(t.Context(), lease))
		assert.Positive(t, time.Until(lease.Until))
	})
}

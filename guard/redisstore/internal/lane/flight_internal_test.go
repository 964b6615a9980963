package lane

import (
	"context"
	"net"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

var bothSenders = map[string]func(*testing.T, func()) (*lane, *fakeServer){"callers": promptLane, "workers": fakeLane}

// promptLane is a lane whose callers send, because its server has just answered promptly.
func promptLane(t *testing.T, answer func()) (*lane, *fakeServer) {
	t.Helper()
	l, s := fakeLane(t, answer)
	l.quick = redis.NewClient(&redis.Options{Addr: "127.0.0.1:1"})
	l.quick.AddHook(callersEntrance{s})
	t.Cleanup(func() { _ = l.quick.Close() })
	l.took, l.lastAt = 1, time.Now()
	return l, s
}

// callersEntrance is the hook of a quick client. It notes the commands on their way to the server.
type callersEntrance struct{ *fakeServer }

func (e callersEntrance) ProcessHook(redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error { e.enter(ctx, cmd); return nil }
}

func (e callersEntrance) ProcessPipelineHook(redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error { e.enter(ctx, cmds...); return nil }
}

func (e callersEntrance) enter(ctx context.Context, cmds ...redis.Cmder) {
	for _, cmd := range cmds {
		e.ofCallers.Store(cmd, true)
	}
	e.serve(ctx, cmds...)
}

func (s *fakeServer) gotFromCaller(cmd redis.Cmder) bool {
	_, is := s.ofCallers.Load(cmd)
	return is
}

// resume lets a lane go on that was held up with flying = maxWidth.
func resume(l *lane) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.flying = 0
	l.callLocked(context.Background(), time.Now())
}

// askTogether makes one batch of three requests. The first one has the given context.
func askTogether(ctx context.Context, t *testing.T, l *lane) (first <-chan outcome, others []<-chan outcome) {
	t.Helper()
	l.flying = maxWidth
	first = ask(ctx, l, releaseScript.fresh())
	_, others = askAll(t, l, 2)
	resume(l)
	synctest.Wait()
	return first, others
}

func onACaller() bool { return strings.Contains(string(debug.Stack()), "(*lane).do(") }

func TestWhoSendsABatch(t *testing.T) {
	for name, tc := range map[string]struct {
		requests int
		prepare  func(*lane, *Request)
		caller   bool
	}{
		"a lone request":   {1, func(*lane, *Request) {}, true},
		"a full batch":     {maxBatch, func(*lane, *Request) {}, true},
		"a backlog":        {maxBacklogBatch + 1, func(*lane, *Request) {}, false},
		"renewals":         {2, func(_ *lane, q *Request) { q.Patient = true }, false},
		"a slow link":      {2, func(l *lane, _ *Request) { l.took = quickBelow }, false},
		"after a silence":  {2, func(l *lane, _ *Request) { l.lastAt = time.Now().Add(-quickRecent) }, false},
		"with replicas":    {2, func(l *lane, _ *Request) { l.always = true }, false},
		"found replicas":   {2, func(l *lane, _ *Request) { l.sendsWait = true }, false},
		"one without WAIT": {1, func(l *lane, _ *Request) { l.always = true }, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, server := promptLane(t, func() {})
				l.flying = maxWidth
				var first *Request
				for i := range tc.requests {
					q := releaseScript.fresh()
					tc.prepare(l, q)
					ask(t.Context(), l, q)
					if i == 0 {
						first = q
					}
				}
				resume(l)
				idle(t, l)
				assert.Equal(t, tc.caller, server.gotFromCaller(first.cmd))
			})
		})
	}
}

func TestACallerSendsItsBatchOnItsOwnGoroutine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, server := promptLane(t, func() { assert.True(t, onACaller()) })
		first, others := askTogether(t.Context(), t, l)
		for _, done := range append(others, first) {
			assert.Equal(t, outcome{true, nil, 0}, <-done)
		}
		assert.Equal(t, []int{3}, server.batches)
		idle(t, l)
	})
}

func TestOnlyALoneRequestCarriesTheValuesOfItsCaller(t *testing.T) {
	type trace struct{}
	for name, open := range bothSenders {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, server := open(t, func() {})
				ctx := context.WithValue(t.Context(), trace{}, "mine")
				<-ask(ctx, l, releaseScript.fresh())
				assert.Equal(t, "mine", server.ctx.Value(trace{}))
				askTogether(ctx, t, l)
				assert.Nil(t, server.ctx.Value(trace{}))
			})
		})
	}
}

func TestACancelledSenderFailsNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, server := promptLane(t, func() { time.Sleep(time.Millisecond) })
		ctx, cancel := context.WithCancel(t.Context())
		first, others := askTogether(ctx, t, l)
		cancel()
		assert.NoError(t, server.ctx.Err(), "go-redis goes on waiting for a connection")
		for _, done := range append(others, first) {
			assert.Equal(t, outcome{true, nil, time.Millisecond}, <-done)
		}
		idle(t, l)
	})
}

func TestACancelledSenderWaitsForAConnectionNoLongerThanTheShortLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, server := promptLane(t, nil)
		server.answer = func() { <-server.ctx.Done() }
		ctx, cancel := context.WithCancel(t.Context())
		first, others := askTogether(ctx, t, l)
		cancel()
		assert.Equal(t, outcome{true, context.Canceled, quickWithin}, <-first)
		for _, done := range others {
			assert.Equal(t, outcome{true, errStuck, quickWithin}, <-done)
		}
		idle(t, l)
	})
}

// The lane relies on this behaviour of go-redis to tell that a batch was never sent.
func TestABatchThatWaitedForThePoolHasNotLeft(t *testing.T) {
	dialing := make(chan struct{}, 1)
	rdb := redis.NewClient(&redis.Options{Addr: "127.0.0.1:0", PoolSize: 1, DialerRetries: 1, Dialer: func(context.Context, string, string) (net.Conn, error) {
		select {
		case dialing <- struct{}{}:
		default:
		}
		<-t.Context().Done()
		return nil, net.ErrClosed
	}})
	t.Cleanup(func() { assert.NoError(t, rdb.Close()) })
	go rdb.Ping(t.Context()) // It takes the only connection.
	<-dialing

	ctx, cancel := context.WithCancel(t.Context())
	defer time.AfterFunc(quickWithin, cancel).Stop()
	batch := []*Request{releaseScript.fresh(), releaseScript.fresh()}
	newLane(rdb, false).sendAll(ctx, rdb.Pipeline(), batch)
	for _, q := range batch {
		assert.False(t, mayHaveLeft(q), q.cmd.Err())
	}
}

// The caller may notice either its promotion or its cancellation first, so this is tried many times.
func TestACancelledCallerPassesItsPromotionOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for range 32 {
			l, server := promptLane(t, func() {})
			l.flying = maxWidth
			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			gate := gatedContext{ctx, make(chan struct{})}
			first := ask(gate, l, releaseScript.fresh())
			_, others := askAll(t, l, 2)
			resume(l)
			close(gate.open)
			assert.Equal(t, outcome{false, context.Canceled, 0}, <-first)
			for _, done := range others {
				assert.Equal(t, outcome{true, nil, 0}, <-done)
			}
			assert.Equal(t, []int{2}, server.batches)
			idle(t, l)
		}
	})
}

// gatedContext holds its caller up just before it waits.
type gatedContext struct {
	context.Context
	open chan struct{}
}

func (c gatedContext) Done() <-chan struct{} {
	<-c.open
	return c.Context.Done()
}

func TestAStallEndsTheBatchesOfCallersAndPausesThemOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		thaw := make(chan struct{})
		l, server := promptLane(t, func() { <-thaw })
		l.flying = maxWidth
		_, done := askAll(t, l, 2*maxBatch)
		resume(l)
		time.Sleep(quickWithin + quickBelow)
		synctest.Wait()
		assert.Len(t, done[1], 1, "the others do not wait for their sender")
		close(thaw)
		for i := range done {
			assert.Equal(t, outcome{true, errStuck, quickWithin + quickBelow}, <-done[i], i)
		}
		byCaller := func() bool {
			q := releaseScript.fresh()
			assert.Equal(t, outcome{true, nil, 0}, <-ask(t.Context(), l, q))
			return server.gotFromCaller(q.cmd)
		}
		time.Sleep(quickPause - time.Nanosecond)
		assert.False(t, byCaller())
		time.Sleep(time.Nanosecond)
		assert.True(t, byCaller())
		idle(t, l)
	})
}

func TestAHookThatPanicsFailsItsBatchOnly(t *testing.T) {
	for name, open := range bothSenders {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, server := open(t, func() { panic("boom") })
				first, others := askTogether(t.Context(), t, l)
				for i, done := range append(others, first) {
					assert.Equal(t, outcome{true, nil, 0}, <-done)
					assert.True(t, storekit.IsPanic(server.sent[i].Err()))
				}
				idle(t, l)
			})
		})
	}
}

func TestAHookThatEndsTheSendersGoroutineStrandsNobody(t *testing.T) {
	for name, want := range map[string]error{"callers": errStuck, "workers": ErrUnanswered} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, _ := bothSenders[name](t, runtime.Goexit)
				_, others := askTogether(t.Context(), t, l)
				for _, done := range others {
					assert.Equal(t, outcome{true, want, 0}, <-done)
				}
				assert.Zero(t, look(l))
			})
		})
	}
}

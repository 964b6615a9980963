package lane

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
)

// releaseScript is a script like any other.
var releaseScript = NewScript(true, "", 1, 1)

// fakeServer does what answer says, and then answers all it was sent.
type fakeServer struct {
	answer  func()
	refuses error // of commands for several names

	mu      sync.Mutex
	sent    []redis.Cmder
	batches []int           // how many at a time
	ctx     context.Context // It belongs to the last batch.

	ofCallers sync.Map // It has the commands that came through the quick client of a promptLane.
}

func (*fakeServer) DialHook(redis.DialHook) redis.DialHook {
	return func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }
}

func (s *fakeServer) ProcessHook(redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error { s.serve(ctx, cmd); return nil }
}

func (s *fakeServer) ProcessPipelineHook(redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error { s.serve(ctx, cmds...); return nil }
}

func (s *fakeServer) serve(ctx context.Context, cmds ...redis.Cmder) {
	s.mu.Lock()
	s.ctx = ctx
	s.sent = append(s.sent, cmds...)
	s.batches = append(s.batches, len(cmds))
	s.mu.Unlock()
	s.answer()
	for _, cmd := range cmds {
		names := cmd.Args()[2].(int)
		if names > 1 && s.refuses != nil {
			cmd.SetErr(s.refuses)
			continue
		}
		cmd.(*once).SetVal(strings.Repeat("D\n", names-1) + "D")
	}
}

func (s *fakeServer) has(q *Request) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Contains(s.sent, redis.Cmder(q.cmd))
}

// fakeLane is a lane without the way by the caller's own goroutine.
func fakeLane(t *testing.T, answer func()) (*lane, *fakeServer) {
	t.Helper()
	s := &fakeServer{answer: answer}
	rdb := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1"})
	rdb.AddHook(s)
	t.Cleanup(func() { _ = rdb.Close() })
	return newLane(struct{ redis.UniversalClient }{rdb}, false), s
}

func in(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// outcome is what became of a request, and when.
type outcome struct {
	sent  bool
	err   error
	after time.Duration
}

// errStuck stands for the result stuck in an outcome.
var errStuck = errors.New("stuck")

func ask(ctx context.Context, l *lane, q *Request) <-chan outcome {
	done := make(chan outcome, 1)
	start := time.Now()
	go func() {
		defer close(done) // A hook may end this goroutine.
		sent, stuck, err := l.do(ctx, q, start)
		if stuck {
			err = errStuck
		}
		done <- outcome{sent, err, time.Since(start)}
	}()
	synctest.Wait()
	return done
}

// state is what a lane has to do.
type state struct{ queued, flying int }

func look(l *lane) state {
	l.mu.Lock()
	defer l.mu.Unlock()
	return state{l.queue.len(), l.flying}
}

// idle checks that nothing is left in l.
func idle(t *testing.T, l *lane) {
	t.Helper()
	time.Sleep(answerWithin)
	assert.Zero(t, look(l))
}

func TestNobodyWaitsForABatchLongerThanTenSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		thaw := make(chan struct{})
		l, server := fakeLane(t, func() { <-thaw })
		var q [width + 2]*Request
		var done [width + 2]<-chan outcome
		cancellable, cancel := context.WithCancel(t.Context())
		for i := range q {
			ctx := context.Background()
			if i%2 == 1 {
				ctx = cancellable
			}
			q[i] = releaseScript.fresh()
			done[i] = ask(ctx, l, q[i])
		}
		for i := range q {
			assert.Equal(t, outcome{i < width, ErrUnanswered, answerWithin}, <-done[i], i)
		}
		cancel()
		assert.Zero(t, look(l), "what is late counts as landed")
		close(thaw)
		assert.Equal(t, outcome{true, nil, 0}, <-ask(t.Context(), l, releaseScript.fresh()), "the lane goes on")
		for i := range q {
			assert.Equal(t, i < width, server.has(q[i]), i)
		}
		idle(t, l)
	})
}

func TestEachRequestIsGivenUpAtItsOwnDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		thaw := make(chan struct{})
		l, server := fakeLane(t, func() { <-thaw })
		const ms = time.Millisecond
		limits := []time.Duration{300 * ms, 100 * ms, 500 * ms, 100 * ms, 200 * ms, 50 * ms, 400 * ms}
		var q []*Request
		var done []<-chan outcome
		for i, d := range limits {
			q = append(q, releaseScript.fresh())
			done = append(done, ask(in(t, d), l, q[i]))
		}
		for i, d := range limits {
			assert.Equal(t, outcome{i < width, context.DeadlineExceeded, d}, <-done[i], i)
		}
		close(thaw)
		synctest.Wait()
		for i := range q {
			assert.Equal(t, i < width, server.has(q[i]), i)
		}
		idle(t, l)
	})
}

// A caller that leaves takes its request along if it was not sent.
func TestACancelledRequestIsNotGivenUpAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		thaw := make(chan struct{})
		l, server := fakeLane(t, func() { <-thaw })
		ctx, cancel := context.WithCancelCause(t.Context())
		var q [width + 1]*Request
		var done [width + 1]<-chan outcome
		for i := range q {
			q[i] = releaseScript.fresh()
			done[i] = ask(ctx, l, q[i])
		}
		time.Sleep(time.Second)
		cancel(net.ErrClosed)
		for i := range q {
			assert.Equal(t, outcome{i < width, net.ErrClosed, time.Second}, <-done[i], i)
		}
		assert.Equal(t, state{flying: width}, look(l))
		time.Sleep(answerWithin)
		close(thaw)
		synctest.Wait()
		assert.False(t, server.has(q[width]))
		assert.Equal(t, outcome{true, nil, 0}, <-ask(t.Context(), l, releaseScript.fresh()), "the lane goes on")
		idle(t, l)
	})
}

// Answers, deadlines and cancellations meet in one instant: each caller gets one
// verdict, at that instant, and the lane goes on.
func TestAnswersAndDeadlinesMayMeet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const turn = 10 * time.Millisecond
		l, _ := fakeLane(t, func() { time.Sleep(turn) })
		var wg sync.WaitGroup
		var answered, late, cancelled int
		var mu sync.Mutex
		for i := range 64 {
			wg.Go(func() {
				for j := range 50 {
					limit := time.Duration(1+(i+j)%4) * turn
					ctx, cancel := context.WithTimeout(context.Background(), limit)
					if i%3 == 0 {
						ctx, cancel = context.WithCancel(context.Background())
						time.AfterFunc(limit, cancel)
					}
					start := time.Now()
					q := releaseScript.fresh()
					_, _, err := l.do(ctx, q, start)
					cancel()
					assert.LessOrEqual(t, time.Since(start), limit)
					mu.Lock()
					switch {
					case err == nil:
						assert.Equal(t, "D", q.cmd.Val())
						answered++
					case errors.Is(err, context.DeadlineExceeded):
						late++
					case errors.Is(err, context.Canceled):
						cancelled++
					}
					mu.Unlock()
				}
			})
		}
		wg.Wait()
		assert.Equal(t, 64*50, answered+late+cancelled)
		assert.Positive(t, answered)
		assert.Positive(t, late)
		assert.Positive(t, cancelled)
		idle(t, l)
	})
}

// A caller leaves in the instant in which its request is given up: whichever it
// hears of, the worker does not wait for it when the answer comes.
func TestGivingUpAndLeavingMayMeet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for range 16 {
			thaw := make(chan struct{})
			l, _ := fakeLane(t, func() { <-thaw })
			ctx, cancel := context.WithCancel(t.Context())
			var done []<-chan outcome
			for range width + 1 {
				done = append(done, ask(ctx, l, releaseScript.fresh()))
			}
			time.AfterFunc(answerWithin, cancel)
			for _, d := range done {
				o := <-d
				assert.Error(t, o.err)
				assert.Equal(t, answerWithin, o.after)
			}
			close(thaw)
			idle(t, l)
		}
	})
}

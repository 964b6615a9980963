package httpguard_test

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// These tests show when the end of a request reaches a handler that has begun.

var (
	errTooSlow = errors.New("the server's time is up")
	errGone    = errors.New("the client has disconnected")
	byUser     = httpguard.Header("User")
)

func hangingUpAfter(t *testing.T, d time.Duration) context.Context {
	ctx, hangUp := context.WithCancel(t.Context())
	time.AfterFunc(d, hangUp)
	return ctx
}

// endingAfter returns a context whose client hangs up after the first duration, and whose deadline passes after the second.
func endingAfter(t *testing.T, hangUp, deadline time.Duration) context.Context {
	ctx, cancel := context.WithTimeoutCause(hangingUpAfter(t, hangUp), deadline, errTooSlow)
	t.Cleanup(cancel)
	return ctx
}

// goneClient is a connection that refuses each write, and can be hijacked.
type goneClient struct{ *httptest.ResponseRecorder }

func (goneClient) Write([]byte) (int, error)                    { return 0, errGone }
func (goneClient) Hijack() (net.Conn, *bufio.ReadWriter, error) { return nil, nil, nil }

// handlerEnd is how and when the context of a handler has ended.
type handlerEnd struct {
	after      time.Duration
	err, cause error
}

// endOf serves r with a handler that calls act, and then waits for its context.
func endOf(lock func(http.Handler) http.Handler, r *http.Request, act func(http.ResponseWriter)) (end handlerEnd) {
	began := time.Now()
	h := lock(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithCancel(r.Context()) // A client of a database or provider derives a context too.
		defer cancel()
		act(w)
		<-ctx.Done()
		end = handlerEnd{time.Since(began), ctx.Err(), context.Cause(ctx)}
	}))
	_, _ = serve(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		h.ServeHTTP(goneClient{httptest.NewRecorder()}, r)
	}), r)
	return end
}

func cancelledAfter(d time.Duration) handlerEnd {
	return handlerEnd{d, context.Canceled, context.Canceled}
}

func doNothing(http.ResponseWriter) {}

func flushNow(w http.ResponseWriter) { _ = http.NewResponseController(w).Flush() }

func TestAHangUpEndsAHandlerAMinuteLateAndADeadlineOnTime(t *testing.T) {
	for name, tc := range map[string]struct {
		hangUp, deadline time.Duration
		want             handlerEnd
	}{
		"a hang-up":                    {time.Second, time.Hour, cancelledAfter(time.Second + time.Minute)},
		"a deadline":                   {time.Hour, time.Second, handlerEnd{time.Second, context.DeadlineExceeded, errTooSlow}},
		"a deadline within the minute": {time.Second, 5 * time.Second, cancelledAfter(5 * time.Second)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := payment().WithContext(endingAfter(t, tc.hangUp, tc.deadline))
				assert.Equal(t, tc.want, endOf(httpguard.New(inMemory(t), byUser), r, doNothing))
			})
		})
	}
}

// chi's Timeout answers 504 only if it finds that its own context has reached the deadline.
func TestWhoeverHasSetTheDeadlineSeesItPassBeforeTheHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lock := httpguard.New(inMemory(t), byUser)
		for range 100 {
			r := paymentWithin(t, time.Second)
			serve(lock(http.HandlerFunc(func(_ http.ResponseWriter, inner *http.Request) {
				want, _ := r.Context().Deadline()
				deadline, _ := inner.Context().Deadline()
				assert.Equal(t, want, deadline)
				<-inner.Context().Done()
				assert.ErrorIs(t, r.Context().Err(), context.DeadlineExceeded)
			})), r)
		}
	})
}

func TestOnlyAHandlerThatStreamsEndsWithItsClient(t *testing.T) {
	const atOnce, late = time.Second, time.Second + time.Minute
	for name, tc := range map[string]struct {
		method, accept string
		act            func(http.ResponseWriter)
		want           time.Duration
	}{
		"Flush":                    {http.MethodPost, "", flushNow, atOnce},
		"two calls of Flush":       {http.MethodPost, "", func(w http.ResponseWriter) { flushNow(w); flushNow(w) }, atOnce},
		"a Flush after the end":    {http.MethodPost, "", func(w http.ResponseWriter) { time.Sleep(3 * time.Second); flushNow(w) }, 3 * time.Second},
		"Hijack":                   {http.MethodPost, "", func(w http.ResponseWriter) { _, _, _ = http.NewResponseController(w).Hijack() }, atOnce},
		"a write that fails":       {http.MethodPost, "", func(w http.ResponseWriter) { _, _ = w.Write(make([]byte, 100<<10)) }, atOnce},
		"a GET for events":         {http.MethodGet, "text/event-stream", doNothing, atOnce},
		"a POST that takes events": {http.MethodPost, "application/json, text/event-stream", doNothing, late},
		"another GET":              {http.MethodGet, "text/html", doNothing, late},
		"a write that is held":     {http.MethodPost, "", func(w http.ResponseWriter) { _, _ = io.WriteString(w, "paid") }, late},
		"a body after 204": {http.MethodPost, "", func(w http.ResponseWriter) {
			w.WriteHeader(http.StatusNoContent)
			_, _ = io.WriteString(w, "paid")
		}, late},
		"a write that is too long": {http.MethodPost, "", func(w http.ResponseWriter) {
			w.Header().Set("Content-Length", "1")
			_, _ = io.WriteString(w, "paid")
		}, late},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := payment().WithContext(hangingUpAfter(t, time.Second))
				r.Method = tc.method
				r.Header.Set("Accept", tc.accept)
				assert.Equal(t, cancelledAfter(tc.want), endOf(httpguard.New(inMemory(t), byUser), r, tc.act))
			})
		})
	}
}

func TestAStreamUnderTwoLocksEndsWithItsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := inMemory(t)
		both := func(h http.Handler) http.Handler {
			return httpguard.Track(g)(httpguard.New(g.Class("account"), byUser)(httpguard.New(g.Class("order"), byUser)(h)))
		}
		assert.Equal(t, cancelledAfter(time.Second), endOf(both, payment().WithContext(hangingUpAfter(t, time.Second)), flushNow))
	})
}

// The export ignores the errors of its writes, and HTTP/2 reports a client that has left with an error of its own.
func TestAnExportEndsWhenItsClientHasLeft(t *testing.T) {
	for protocol, start := range map[string]func(*testing.T, http.Handler) *httptest.Server{"HTTP/1.1": live, "HTTP/2": liveHTTP2} {
		t.Run(protocol, func(t *testing.T) {
			giveUp, cancel := context.WithTimeout(t.Context(), 30*time.Second) // That is less than the minute.
			defer cancel()
			ended := make(chan error, 1)
			s := start(t, routed(byID(newLocks(t)), func(w http.ResponseWriter, r *http.Request) {
				for rows := make([]byte, 32<<10); r.Context().Err() == nil && giveUp.Err() == nil; {
					_, _ = w.Write(rows)
				}
				ended <- r.Context().Err()
			}))
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL+"/orders/42", http.NoBody)
			require.NoError(t, err)
			response, err := s.Client().Do(r)
			require.NoError(t, err)
			require.NoError(t, response.Body.Close())
			assert.ErrorIs(t, <-ended, context.Canceled)
		})
	}
}

func TestRunToCompletionReplacesTheMinuteAlsoForDeadlinesAndStreams(t *testing.T) {
	for _, overtime := range []time.Duration{0, 5 * time.Second} {
		for name, act := range map[string]func(http.ResponseWriter){"a handler": doNothing, "a stream": flushNow} {
			t.Run(overtime.String()+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					lock := httpguard.New(inMemory(t, guard.RunToCompletion(overtime)).Class("order"), byUser)
					assert.Equal(t, time.Second+overtime, endOf(lock, payment().WithContext(hangingUpAfter(t, time.Second)), act).after)
					assert.Equal(t, time.Second+overtime, endOf(lock, paymentWithin(t, time.Second), act).after)
				})
			})
		}
	}
}

func TestALossMaxHoldAndAShutdownEndAHandlerAtOnceAfterItsClientHasLeft(t *testing.T) {
	const cutAt = 3 * time.Second
	for reason, cut := range map[string]func(*testing.T, *guard.Guard, *memstore.Store){
		guard.LostMaxHold: func(*testing.T, *guard.Guard, *memstore.Store) {},
		guard.LostGone: func(t *testing.T, g *guard.Guard, store *memstore.Store) {
			assert.NoError(t, store.Lose(g.Name("ann")))
		},
		guard.LostShutdown: func(t *testing.T, g *guard.Guard, _ *memstore.Store) { _ = g.Shutdown(hangingUpAfter(t, 0)) },
	} {
		t.Run(reason, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := memstore.New()
				g, err := guard.New(store, guard.MaxHold(cutAt+time.Millisecond))
				require.NoError(t, err)
				time.AfterFunc(cutAt, func() { cut(t, g, store) })
				end := endOf(httpguard.New(g, byUser), payment().WithContext(endingAfter(t, time.Second, time.Hour)), doNothing)
				assert.InDelta(t, cutAt, end.after, float64(time.Millisecond))
				var lost *guard.LostError
				require.ErrorAs(t, end.cause, &lost)
				assert.Equal(t, reason, lost.Reason)
			})
		})
	}
}

func TestALockInsideAHandlerHasNoMinuteOfItsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, began := inMemory(t), time.Now()
		serve(httpguard.New(g, byUser)(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			ctx, cancel := context.WithCancel(r.Context())
			time.AfterFunc(time.Second, cancel)
			_ = guard.Do(ctx, g.Name("stock"), func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
		})), payment())
		assert.Equal(t, time.Second, time.Since(began))
	})
}

func TestTheWaitLeavesTheHandlerHalfOfTheDeadlineOrATenthWithMaxWait(t *testing.T) {
	for want, options := range map[time.Duration][]httpguard.Option{
		time.Second:             nil,
		1800 * time.Millisecond: {httpguard.MaxWait(5 * time.Second)},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := inMemory(t)
			holder, err := guard.Acquire(t.Context(), g.Name("ann"))
			require.NoError(t, err)
			defer holder.Release()
			began := time.Now()
			answers(t, httpguard.New(g, byUser, options...)(unreached(t)), paymentWithin(t, 2*time.Second), http.StatusConflict)
			assert.Equal(t, want, time.Since(began))
		})
	}
}

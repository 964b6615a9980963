package browser_test

import (
	"context"
	"math/rand"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

// now is when a state is looked at.
var now = time.Date(2026, 12, 17, 3, 12, 9, 0, time.UTC)

// world is a lock service and the processes that use it.
type world struct {
	t      *testing.T
	server *server
	page   *lockpage.Page
	here   *guard.Guard // the process of the page
	ctx    context.Context
	work   sync.WaitGroup
}

// play lets time run from some time before now until now, and returns the page as it is then.
func play(t *testing.T, before time.Duration, query string, what func(w *world)) (html string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(now.Add(-before)))
		ctx, end := context.WithCancel(t.Context())
		w := &world{t: t, server: newServer(), ctx: ctx}
		w.page = lockpage.New(lockpage.Store(w.server))
		w.here = w.process("checkout-7f9c:1", guard.Observe(w.page))
		what(w)
		for at := now.Add(-10 * time.Second); !at.After(now); at = at.Add(2 * time.Second) { // somebody has looked at it for a while
			time.Sleep(time.Until(at))
			html = w.get(query)
		}
		end()
		w.server.mu.Lock()
		w.server.down = false
		w.server.mu.Unlock()
		w.work.Wait()
		require.NoError(t, w.here.Close(context.Background()))
	})
	return html
}

func (w *world) get(query string) string {
	r := httptest.NewRequest(http.MethodGet, "http://localhost/debug/locks?"+query, nil)
	r.RemoteAddr = "127.0.0.1:1000"
	r.Header.Set("Connection", "keep-alive")
	answer := httptest.NewRecorder()
	w.page.ServeHTTP(answer, r)
	require.Equal(w.t, http.StatusOK, answer.Code)
	return answer.Body.String()
}

func (w *world) process(label string, opts ...guard.Option) *guard.Guard {
	g, err := guard.New(w.server, append(opts, guard.Label(label))...)
	require.NoError(w.t, err)
	return g
}

// at runs something at a time before now.
func (w *world) at(before time.Duration, do func(ctx context.Context)) {
	w.work.Go(func() {
		select {
		case <-w.ctx.Done():
		case <-time.After(time.Until(now.Add(-before))):
			do(w.ctx)
		}
	})
}

// hold takes a lock of some process at a time before now, for as long as it says.
func (w *world) hold(g *guard.Guard, name string, before, length time.Duration) {
	w.at(before, func(ctx context.Context) { guard.Do(ctx, named(g, name), sleep(length)) })
}

// named makes class/name of a name with a slash.
func named(g *guard.Guard, name string) guard.Name {
	if class, rest, ok := strings.Cut(name, "/"); ok {
		return g.Class(class).Name(rest)
	}
	return g.Name(name)
}

func sleep(d time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		select {
		case <-ctx.Done():
		case <-time.After(d):
		}
		return nil
	}
}

// traffic makes calls for a lock over the last five minutes: so many in a crowd, at random.
func (w *world) traffic(g *guard.Guard, name string, seed int64, pause time.Duration, crowd int, length time.Duration) {
	random := rand.New(rand.NewSource(seed))
	for at := 5 * time.Minute; at > 0; at -= time.Duration(float64(pause) * random.ExpFloat64()) {
		for range 1 + random.Intn(crowd) {
			w.hold(g, name, at, time.Duration(float64(length)*(0.7+0.6*random.Float64())))
		}
	}
}

// keep holds a lock until the end. It renews on the second, which a Guard avoids.
func (w *world) keep(ctx context.Context, r guard.Request) {
	l, err := w.server.Acquire(ctx, r)
	for pause := 5 * time.Second; err == nil && ctx.Err() == nil; pause = 10 * time.Second {
		sleep(pause)(ctx)
		l, err = w.server.Renew(context.WithoutCancel(ctx), l)
	}
	w.server.Release(context.WithoutCancel(ctx), l)
}

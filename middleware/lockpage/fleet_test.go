package lockpage_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

// fleet is a store with several replicas, of which "here" has the page.
type fleet struct {
	t     *testing.T
	store *memstore.Store
	link  *pageLink
	page  *lockpage.Page
	here  *guard.Guard
	calls sync.WaitGroup
}

// inFleet runs a test in a bubble, and ends the calls that it has left running.
func inFleet(t *testing.T, test func(t *testing.T, f *fleet)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &fleet{t: t, store: memstore.New()}
		f.link = &pageLink{Store: f.store}
		f.page = lockpage.New(lockpage.Store(f.link))
		f.here = f.replica("here", guard.Observe(f.page))
		t.Cleanup(f.calls.Wait)
		test(t, f)
	})
}

func (f *fleet) replica(label string, opts ...guard.Option) *guard.Guard {
	locks, err := guard.New(f.store, append(opts, guard.Label(label))...)
	require.NoError(f.t, err)
	f.t.Cleanup(func() { require.NoError(f.t, locks.Close(context.Background())) })
	return locks
}

// hold starts a call that waits for n and then holds it until the test ends, or until release is called.
func (f *fleet) hold(n guard.Name) (release func()) { return f.start(guard.Do, n) }

func (f *fleet) lead(n guard.Name) (resign func()) { return f.start(guard.Lead, n) }

func (f *fleet) start(verb func(context.Context, guard.Name, func(context.Context) error) error, n guard.Name) (end func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	f.calls.Go(func() { _ = verb(ctx, n, func(ctx context.Context) error { <-ctx.Done(); return nil }) })
	synctest.Wait()
	return func() { cancel(); synctest.Wait() }
}

// pile lets pod-1 hold a lock, and pod-2 and pod-3 queue for it.
func (f *fleet) pile(parts ...string) {
	for i := range 3 {
		f.hold(f.replica(fmt.Sprint("pod-", i+1)).Name(parts...))
	}
}

// plant puts leases into the store that last for an hour without a replica.
func (f *fleet) plant(locks int) {
	for i := range locks {
		_, err := f.store.Acquire(f.t.Context(), guard.Request{Name: fmt.Sprint("tenant/", i), Owner: fmt.Sprintf("%022d", i), TTL: time.Hour, Label: "pod-9"})
		require.NoError(f.t, err)
	}
}

// watch keeps the page open for a time, and returns what it shows at the end.
func (f *fleet) watch(query string, length time.Duration) string {
	for end := time.Now().Add(length); time.Now().Before(end); time.Sleep(time.Second) {
		read(f.t, f.page, query)
	}
	return read(f.t, f.page, query)
}

// headlineOf returns the headline, and whether it is an alarm.
func headlineOf(page http.Handler, query string) (text string, isAlarm bool) {
	_, h1, _ := strings.Cut(ask(page, query).Body.String(), "<h1")
	h1, _, _ = strings.Cut(h1, "</h1>")
	return tags.ReplaceAllString("<h1"+h1, ""), strings.Contains(h1, `class="alert"`)
}

func (f *fleet) headline() string {
	text, _ := headlineOf(f.page, "")
	return text
}

// pageLink is the store as the page reaches it. The replicas do not go through it.
type pageLink struct {
	*memstore.Store

	requests atomic.Int32
	before   atomic.Pointer[interceptor] // The scan of the jobs reads it in the background.
	hideAges bool                        // The holders have no age, as on etcd.
}

// interceptor may delay or fail a request.
type interceptor func(ctx context.Context, operation, name string) error

func (l *pageLink) intercept(before interceptor) { l.before.Store(&before) }
func (l *pageLink) mend()                        { l.before.Store(nil) }

func (l *pageLink) send(ctx context.Context, operation, name string) error {
	l.requests.Add(1)
	if before := l.before.Load(); before != nil {
		return (*before)(ctx, operation, name)
	}
	return nil
}

// hang makes the requests that match wait for their deadline, as with a frozen server.
func (l *pageLink) hang(matches func(operation, name string) bool) {
	l.intercept(func(ctx context.Context, operation, name string) error {
		if matches(operation, name) {
			<-ctx.Done()
		}
		return ctx.Err()
	})
}

func (l *pageLink) freeze() { l.hang(func(string, string) bool { return true }) }

func (l *pageLink) shown(s guard.State) guard.State {
	if l.hideAges {
		s.Age, s.Clock = 0, guard.Clock{}
	}
	return s
}

func (l *pageLink) Inspect(ctx context.Context, name string) (holders, queue []guard.State, err error) {
	if err := l.send(ctx, "Inspect", name); err != nil {
		return nil, nil, err
	}
	holders, queue, err = l.Store.Inspect(ctx, name)
	for i, h := range holders {
		holders[i] = l.shown(h)
	}
	return holders, queue, err
}

func (l *pageLink) List(ctx context.Context, each func(guard.State) bool) error {
	if err := l.send(ctx, "List", ""); err != nil {
		return err
	}
	return l.Store.List(ctx, func(s guard.State) bool { return each(l.shown(s)) })
}

func (l *pageLink) Load(ctx context.Context, lease guard.Lease) (guard.Saved, error) {
	if err := l.send(ctx, "Load", lease.Name); err != nil {
		return guard.Saved{}, err
	}
	return l.Store.Load(ctx, lease)
}

func (l *pageLink) ListSaved(ctx context.Context, each func(string, guard.Saved) bool) error {
	if err := l.send(ctx, "ListSaved", ""); err != nil {
		return err
	}
	return l.Store.ListSaved(ctx, each)
}

package cas_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/cas"
	"github.com/holdfast-go/holdfast/guard/kubestore"
)

// fate is what the network does to a write.
type fate int

const (
	delivered   fate = iota
	answerReset      // The write is applied, and the connection breaks.
	answerLost       // The write is applied, and no answer comes.
	requestLost      // The write is not applied, and no answer comes.
	requestLate      // The connection breaks, and the write arrives 3 s later.
)

func (f fate) String() string {
	return [...]string{"delivered", "answerReset", "answerLost", "requestLost", "requestLate"}[f]
}

var errReset = errors.New("connection reset")

// wire is the network of one process.
type wire struct {
	trip time.Duration
	mu   sync.Mutex
	next func() fate
}

func (w *wire) decide(next func() fate) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.next = next
}

// spoil gives the next write that fate.
func (w *wire) spoil(f fate) {
	w.decide(func() fate { w.next = nil; return f })
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func pause(ctx context.Context, d time.Duration) error {
	// Goroutines of one bubble that read from expired timers at once crash the race detector: https://go.dev/issue/78156.
	if d <= 0 {
		return nil
	}
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (w *wire) carry(ctx context.Context, write bool, apply func()) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	f := delivered
	w.mu.Lock()
	if write && w.next != nil {
		f = w.next()
	}
	w.mu.Unlock()
	answered := make(chan struct{})
	switch f {
	case requestLost:
	case requestLate:
		time.AfterFunc(3*time.Second, apply)
	default:
		time.AfterFunc(w.trip/2, func() { apply(); time.Sleep(w.trip / 2); close(answered) })
	}
	if err := pause(ctx, w.trip); err != nil {
		return err
	}
	switch f {
	case delivered:
		select {
		case <-answered:
			return nil
		case <-ctx.Done():
		}
	case answerReset, requestLate:
		return errReset
	}
	<-ctx.Done()
	return context.Cause(ctx)
}

func carried[T any](ctx context.Context, w *wire, write bool, apply func() T) (zero T, _ error) {
	var v T
	if err := w.carry(ctx, write, func() { v = apply() }); err != nil {
		return zero, err
	}
	return v, nil
}

// wiredTable is the table in memory behind a wire.
type wiredTable struct {
	posting
	wire *wire
}

func (l wiredTable) Read(ctx context.Context, name string) (cas.Row, error) {
	return carried(ctx, l.wire, false, func() cas.Row { return must(l.posting.Read(ctx, name)) })
}

func (l wiredTable) Write(ctx context.Context, row cas.Row, data []byte) (string, error) {
	return carried(ctx, l.wire, true, func() string { return must(l.posting.Write(ctx, row, data)) })
}

func (l wiredTable) WriteOrPost(ctx context.Context, row cas.Row, data []byte, p cas.Post) (string, error) {
	return carried(ctx, l.wire, true, func() string { return must(l.posting.WriteOrPost(ctx, row, data, p)) })
}

// apiServer keeps Leases, compares their versions and serves watches. Its lists are empty.
type apiServer struct {
	mu      sync.Mutex
	version int
	leases  map[string]json.RawMessage
	stamps  map[string]int
	changed map[string]chan struct{}
}

type object = map[string]any

func (a *apiServer) serve(r *http.Request, body []byte) *http.Response {
	a.mu.Lock()
	defer a.mu.Unlock()
	w, now, name := httptest.NewRecorder(), time.Now().UTC().Truncate(time.Second), path.Base(r.URL.Path)
	w.Header().Set("Date", now.Format(http.TimeFormat))
	old, exists := a.leases[name]
	switch {
	case name == "leases":
		w.WriteString(`{}`)
	case r.Method == http.MethodPut:
		var lease object
		json.Unmarshal(body, &lease)
		metadata := lease["metadata"].(object)
		if exists && metadata["resourceVersion"] != strconv.Itoa(a.stamps[name]) {
			w.WriteHeader(http.StatusConflict)
			break
		}
		metadata["uid"] = "uid-" + name
		metadata["managedFields"] = []object{{"manager": r.URL.Query().Get("fieldManager"), "time": now,
			"fieldsV1": object{"f:spec": object{"f:renewTime": object{}}}}}
		if !r.URL.Query().Has("dryRun") {
			a.version++
			metadata["resourceVersion"] = strconv.Itoa(a.version)
			a.leases[name], a.stamps[name] = must(json.Marshal(lease)), a.version
			if c := a.changed[name]; c != nil {
				close(c)
				delete(a.changed, name)
			}
		}
		if !exists {
			w.WriteHeader(http.StatusCreated)
		}
		w.Write(must(json.Marshal(lease)))
	case !exists:
		w.WriteHeader(http.StatusNotFound)
		w.WriteString(`{"details": {"kind": "leases"}}`)
	default:
		w.Write(old)
	}
	return w.Result()
}

func (a *apiServer) watch(r *http.Request, trip time.Duration) *http.Response {
	name := strings.TrimPrefix(r.URL.Query().Get("fieldSelector"), "metadata.name=")
	seen, _ := strconv.Atoi(r.URL.Query().Get("resourceVersion"))
	body, events := io.Pipe()
	go func() {
		for pause(r.Context(), trip/2) == nil {
			a.mu.Lock()
			if a.changed[name] == nil {
				a.changed[name] = make(chan struct{})
			}
			lease, stamp, changed := a.leases[name], a.stamps[name], a.changed[name]
			a.mu.Unlock()
			if seen < stamp {
				seen = stamp
				events.Write(must(json.Marshal(object{"type": "MODIFIED", "object": lease})))
			}
			select {
			case <-changed:
			case <-r.Context().Done():
			}
		}
	}()
	context.AfterFunc(r.Context(), func() { events.CloseWithError(context.Cause(r.Context())) })
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: body}
}

type wiredAPI struct {
	*apiServer
	wire *wire
}

func (a wiredAPI) RoundTrip(r *http.Request) (*http.Response, error) {
	var body []byte
	if r.Body != nil {
		body, _ = io.ReadAll(r.Body)
	}
	query := r.URL.Query()
	return carried(r.Context(), a.wire, r.Method == http.MethodPut && !query.Has("dryRun"), func() *http.Response {
		if query.Has("watch") {
			return a.watch(r, a.wire.trip)
		}
		return a.serve(r, body)
	})
}

type fleetStore interface {
	guard.Store
	guard.Inspector
	io.Closer
}

// fleet is a set of processes on one server.
type fleet struct {
	*testing.T
	connect func(*wire) fleetStore
	table   *server // nil on Kubernetes
}

func onTable(t *testing.T, test func(fleet)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // The last requests have to end inside the bubble.
		s := newServer()
		test(fleet{t, func(w *wire) fleetStore { return cas.New(wiredTable{posting{link{server: s}}, w}) }, s})
	})
}

func onKubernetes(t *testing.T, test func(fleet)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) })
		a := &apiServer{leases: map[string]json.RawMessage{}, stamps: map[string]int{}, changed: map[string]chan struct{}{}}
		test(fleet{t, func(w *wire) fleetStore {
			s, err := kubestore.New(&http.Client{Transport: wiredAPI{a, w}}, "https://mock.invalid", "shop")
			require.NoError(t, err)
			return s
		}, nil})
	})
}

func onBoth(t *testing.T, test func(fleet)) {
	t.Run("table", func(t *testing.T) { onTable(t, test) })
	t.Run("kubernetes", func(t *testing.T) { onKubernetes(t, test) })
}

type process struct {
	*guard.Guard
	*wire
	store fleetStore
}

func (f fleet) start(trip time.Duration, opts ...guard.Option) process {
	w := &wire{trip: trip}
	s := f.connect(w)
	g, err := guard.New(s, opts...)
	require.NoError(f, err)
	f.Cleanup(func() {
		_ = g.Close(context.Background())
		assert.NoError(f, s.Close())
	})
	return process{g, w, s}
}

func (p process) holders(f fleet, name string) []guard.State {
	holders, _, err := p.store.Inspect(f.Context(), name)
	require.NoError(f, err)
	return holders
}

package cas_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/cas"
)

// server is a table in memory.
type server struct {
	mu     sync.Mutex
	rows   map[string]storedRow
	writes int
	reads  int

	writeTime time.Duration        // Each write keeps its row for this long, whether it wins or not.
	busyUntil map[string]time.Time // by name, when the last write that has arrived will be done
}

type storedRow struct {
	data, inbox []byte
	version     string
	idle        time.Time
}

func newServer() *server {
	return &server{rows: map[string]storedRow{}, busyUntil: map[string]time.Time{}}
}

// slowDown makes each further write take that long, as a commit does.
func (s *server) slowDown(writeTime time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writeTime = writeTime
}

// stall holds up the writes to the row of name for that long.
func (s *server) stall(name string, length time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busyUntil[name] = time.Now().Add(length)
}

// awaitRow returns when a write that arrives now is done. Writes to one row take turns, as under a
// row lock, and reads do not wait for them.
func (s *server) awaitRow(name string) {
	s.mu.Lock()
	done := time.Now().Add(max(time.Until(s.busyUntil[name]), 0) + s.writeTime)
	s.busyUntil[name] = done
	s.mu.Unlock()
	time.Sleep(time.Until(done))
}

func (s *server) row(name string) (cas.Row, error) {
	stored, now := s.rows[name], time.Now().UTC()
	r, err := cas.Decode(name, stored.data, now)
	return cas.Row{Record: r, Version: stored.version, Now: now, Inbox: stored.inbox}, err
}

func (s *server) count() (rows, writes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.rows), s.writes
}

func (s *server) statements() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reads + s.writes
}

// link is a backend without an inbox.
type link struct {
	*server
	trip        time.Duration
	beforeWrite func()
}

func (l link) travel(f func()) {
	time.Sleep(l.trip / 2)
	l.mu.Lock()
	f()
	l.mu.Unlock()
	time.Sleep(l.trip / 2)
}

// change is like travel, for a write to the row of name.
func (l link) change(name string, f func()) {
	if l.beforeWrite != nil {
		l.beforeWrite()
	}
	time.Sleep(l.trip / 2)
	l.awaitRow(name)
	l.mu.Lock()
	l.writes++
	f()
	l.mu.Unlock()
	time.Sleep(l.trip / 2)
}

func (l link) Read(_ context.Context, name string) (row cas.Row, err error) {
	l.travel(func() { l.reads++; row, err = l.row(name) })
	return row, err
}

func (l link) Write(_ context.Context, row cas.Row, data []byte) (version string, _ error) {
	l.change(row.Name, func() {
		if l.rows[row.Name].version == row.Version {
			version = rand.Text()
			l.rows[row.Name] = storedRow{data: data, version: version, idle: row.IdleFrom()}
		}
	})
	return version, nil
}

func (l link) Page(_ context.Context, after string) (rows []cas.Row, next string, _ error) {
	l.travel(func() {
		for _, name := range slices.Sorted(maps.Keys(l.rows)) {
			if name > after && len(rows) < 2 {
				row, _ := l.row(name)
				rows, next = append(rows, row), name
			}
		}
	})
	return rows, next, nil
}

func (l link) Sweep(context.Context) error {
	l.travel(func() {
		maps.DeleteFunc(l.rows, func(_ string, r storedRow) bool { return time.Since(r.idle) > time.Hour })
	})
	return nil
}

type posting struct{ link }

func (l posting) Read(ctx context.Context, name string) (cas.Row, error) {
	row, err := l.link.Read(ctx, name)
	if row.Inbox == nil {
		row.Inbox = []byte{}
	}
	return row, err
}

func (l posting) WriteOrPost(_ context.Context, row cas.Row, data []byte, p cas.Post) (version string, _ error) {
	l.change(row.Name, func() {
		switch r, ok := l.rows[row.Name]; {
		case row.Version == "" && (ok || time.Since(row.Now) > cas.CreateWithin):
		case r.version == row.Version:
			version = rand.Text()
			l.rows[row.Name] = storedRow{data: data, version: version, idle: row.IdleFrom(), inbox: slices.Concat(p.Receipts, r.inbox[len(row.Inbox):])}
		case ok && bytes.Count(r.inbox, []byte(`"calls":`)) < room(p):
			r.inbox = slices.Concat(r.inbox, p.Note)
			l.rows[row.Name] = r
		}
	})
	return version, nil
}

// room is the number of notes that mysqlstore accepts.
func room(p cas.Post) int {
	if p.ByHolder {
		return 32
	}
	return 16
}

// touch defeats the writes that are on their way, as a writer that ignores the inbox does.
func (s *server) touch(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r, ok := s.rows[name]; ok {
		r.version = rand.Text()
		s.rows[name] = r
	}
}

func open(t *testing.T, b cas.Backend) *cas.Store {
	t.Helper()
	s := cas.New(b)
	t.Cleanup(func() {
		require.NoError(t, s.Close())
		time.Sleep(time.Second) // Requests on their way have to arrive before the bubble ends.
	})
	return s
}

// client returns the store of a new process at that round trip from s.
func (s *server) client(t *testing.T, trip time.Duration) *cas.Store {
	t.Helper()
	return open(t, posting{link{server: s, trip: trip}})
}

func request(name string) guard.Request {
	return guard.Request{Name: name, Owner: rand.Text()[:22], TTL: time.Minute}
}

func acquire(t *testing.T, s guard.Store, r guard.Request) guard.Lease {
	t.Helper()
	l, err := s.Acquire(t.Context(), r)
	require.NoError(t, err)
	return l
}

func lockOn(t *testing.T, s guard.Store, opts ...guard.Option) guard.Name {
	t.Helper()
	g, err := guard.New(s, opts...)
	require.NoError(t, err)
	t.Cleanup(func() { _ = g.Close(context.Background()) })
	return g.Name("x")
}

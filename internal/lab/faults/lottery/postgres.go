package lottery

import (
	"context"
	"crypto/rand"
	"database/sql"
	"fmt"
	randv2 "math/rand/v2"
	"net/url"
	"sync"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"
	_ "github.com/lib/pq"              // the driver "postgres"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/lab/faults/draw"
	"github.com/holdfast-go/holdfast/internal/lab/faults/tb"
	"github.com/holdfast-go/holdfast/internal/lab/faults/world"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// postgresServer serves all plays of a process, one after the other: starting one takes
// as long as a play.
type postgresServer struct {
	url   *url.URL
	admin *sql.DB
}

// startPostgres starts a server that loses in a crash what no transaction insisted on.
func startPostgres(t *testing.T) *postgresServer {
	u, err := url.Parse(postgres.Start(t, "synchronous_commit=off", "wal_writer_delay=10s"))
	if err != nil {
		t.Fatal(err)
	}
	s := &postgresServer{url: u}
	s.admin, err = sql.Open("pgx", u.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.admin.Close() })
	for _, statement := range []string{
		pgstore.Schema(), "CREATE ROLE many LOGIN", "CREATE ROLE few LOGIN CONNECTION LIMIT 2",
		"GRANT SELECT, INSERT, UPDATE, DELETE ON holdfast, holdfast_saved TO many, few",
	} {
		if _, err := s.admin.Exec(statement); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// begin empties the table for a play. A request of the last one may still be at work.
func (s *postgresServer) begin(t *tb.T, _ *Play) ground {
	for _, statement := range []string{terminate + "'guard%'", "TRUNCATE holdfast, holdfast_saved"} {
		if _, err := s.admin.Exec(statement); err != nil {
			t.Fatal(err)
		}
	}
	return &database{postgresServer: s, tb: t}
}

// terminate is followed by a pattern. It returns once their connections are gone.
const terminate = "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE application_name LIKE "

// database is what a play has of the server.
type database struct {
	*postgresServer

	tb    testing.TB
	links []*link.Link // of each Guard
	one   sync.Mutex   // the server has one trouble at a time

	answers answers
}

func (d *database) open(i int, s Settings) (guard.Store, func(context.Context), error) {
	via := link.Start(d.tb, d.url.Host)
	d.links = append(d.links, via)
	driver, dsn := s.Session.at(via.Addr(), d.url.Path, fmt.Sprint("guard", i))
	var opts []pgstore.Option
	if s.Session.Listens {
		own := Session{Few: s.Session.Few}
		_, dsn := own.at(via.Addr(), d.url.Path, fmt.Sprint("guard", i))
		opts = append(opts, pgstore.Listen(listen(dsn)))
	}
	store, err := pgstore.Open(driver, dsn, opts...)
	if err != nil {
		return nil, nil, err
	}
	d.tb.Cleanup(func() { _ = store.Close() })
	timed := guard.Stack(store, d.answers.layer)
	connect(timed)
	return timed, func(context.Context) {}, nil
}

func (d *database) paused(since time.Time) time.Duration {
	return redistest.Paused(since) + 2*d.answers.slowest()
}

// connect lets a store open its first connections. On a busy machine all calls of a play
// would be over by then.
func connect(store guard.Store) {
	ctx, cancel := context.WithTimeout(context.Background(), recovers)
	defer cancel()
	var all sync.WaitGroup
	for i := range 2 {
		all.Go(func() {
			r := guard.Request{Name: fmt.Sprint("connect", i), Owner: rand.Text()[:22], TTL: time.Second}
			_, _ = store.Acquire(ctx, r)
			_ = store.Release(ctx, guard.Lease{Request: r})
		})
	}
	all.Wait()
}

func (d *database) heal() {
	for _, l := range d.links {
		l.Pass()
	}
}

func (d *database) happen(ctx context.Context, r *randv2.Rand, f world.Fault, to int) (did string, err error) {
	const ttl = time.Second
	lasts := world.Lasts(r, ttl)
	did = fmt.Sprintf("for %v", lasts.Round(time.Millisecond))
	switch f {
	case world.Latency, world.Partition, world.Requests, world.Replies, world.Reset, world.Refuse:
		return fmt.Sprintf("guard %d %s", to, did), world.Disturb(r, d.links[to:to+1], f, lasts, ttl/8)
	}
	d.one.Lock()
	defer d.one.Unlock()
	if ctx.Err() != nil {
		return "not any more", nil
	}
	switch f {
	case world.Freeze:
		return did, d.freeze(lasts)
	case Crash:
		return "", d.crash()
	case Terminated:
		whose := draw.Pick(r, "guard%", fmt.Sprint("guard", to))
		_, err = d.admin.Exec(terminate + "'" + whose + "'")
		return whose, err
	case OldSnapshot:
		return did, d.look(lasts)
	case Migration:
		_, err = d.admin.Exec(pgstore.Schema())
		return "", err
	}
	return "", fmt.Errorf("lottery: %q is no fault of PostgreSQL", f)
}

// look keeps a transaction open that has seen the table.
func (d *database) look(lasts time.Duration) error {
	tx, err := d.admin.BeginTx(context.Background(), &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	if _, err := tx.Exec("SELECT count(*) FROM holdfast"); err != nil {
		return err
	}
	time.Sleep(lasts)
	return nil
}

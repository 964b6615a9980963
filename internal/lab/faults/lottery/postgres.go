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
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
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
	admin := sqltest.Open(t, "pgx", u.String(), pgstore.Schema(), "CREATE ROLE many LOGIN", "CREATE ROLE few LOGIN CONNECTION LIMIT 2",
		"GRANT SELECT, INSERT, UPDATE, DELETE ON holdfast, holdfast_saved TO many, few")
	return &postgresServer{url: u, admin: admin}
}

// begin empties the table for a play. A request of the last one may still be at work.
func (s *postgresServer) begin(t *tb.T, _ *Play) ground {
	for _, statement := range []string{terminate + "'guard%'", "TRUNCATE holdfast, holdfast_saved"} {
		if _, err := s.admin.Exec(statement); err != nil {
			t.Fatal(err)
		}
	}
	return &database{s, remote{tb: t, faults: map[world.Fault]serverFault{
		world.Freeze: lasting(s.freeze),
		Crash:        instant(s.crash),
		Terminated:   s.terminateGuards,
		OldSnapshot:  lasting(s.look),
		Migration:    instant(s.migrate),
	}}}
}

// terminate is followed by a pattern. It returns once their connections are gone.
const terminate = "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE application_name LIKE "

// database is what a play has of the server.
type database struct {
	*postgresServer
	remote
}

func (d *database) open(i int, s Settings) (guard.Store, func(context.Context), error) {
	via := d.link(d.url.Host)
	driver, dsn := s.Session.at(via, d.url.Path, fmt.Sprint("guard", i))
	var opts []pgstore.Option
	if s.Session.Listens {
		own := Session{Few: s.Session.Few}
		_, dsn := own.at(via, d.url.Path, fmt.Sprint("guard", i))
		opts = append(opts, pgstore.Listen(postgres.Listen(dsn)))
	}
	store, err := pgstore.Open(driver, dsn, opts...)
	if err != nil {
		return nil, nil, err
	}
	d.tb.Cleanup(func() { _ = store.Close() })
	return d.opened(store)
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

// terminateGuards ends the connections of one Guard, or of all.
func (s *postgresServer) terminateGuards(r *randv2.Rand, to int, _ time.Duration) (whose string, err error) {
	whose = draw.Pick(r, "guard%", fmt.Sprint("guard", to))
	_, err = s.admin.Exec(terminate + "'" + whose + "'")
	return whose, err
}

func (s *postgresServer) migrate() error {
	_, err := s.admin.Exec(pgstore.Schema())
	return err
}

// look keeps a transaction open that has seen the table.
func (s *postgresServer) look(lasts time.Duration) error {
	tx, err := s.admin.BeginTx(context.Background(), &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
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

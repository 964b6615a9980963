package pgstore_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/lib/pq"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
)

// listenPQ is postgres.Listen with lib/pq, which connects anew by itself.
func listenPQ(url string) func(context.Context, func(string)) error {
	return func(ctx context.Context, heard func(payload string)) error {
		l := pq.NewListener(url, time.Second, time.Minute, nil)
		defer context.AfterFunc(ctx, func() { _ = l.Close() })()
		if err := l.Listen("holdfast"); err != nil {
			return err
		}
		for n := range l.Notify { // until Close
			if n != nil { // nil after a lost connection
				heard(n.Extra)
			}
		}
		return ctx.Err()
	}
}

// queue has a new owner wait for a name.
func queue(t *testing.T, s guard.Store, name string) (owner string, wake <-chan struct{}) {
	r := request(name)
	r.Queue = true
	_, err := s.Acquire(t.Context(), r)
	held, _ := errors.AsType[*guard.HeldError](err)
	require.NotNil(t, held, "%v", err)
	return r.Owner, held.Wake
}

// The name is not free, so nothing else wakes a waiter.
func TestANotificationWakesAWaiter(t *testing.T) {
	dsn := start(t)
	for name, listen := range map[string]func(context.Context, func(string)) error{"pgx": postgres.Listen(dsn), "pq": listenPQ(dsn)} {
		t.Run(name, func(t *testing.T) {
			failed := false
			s, err := pgstore.Open("pgx", dsn, pgstore.Listen(func(ctx context.Context, heard func(string)) error {
				if !failed {
					failed = true
					return errors.New("there is no connection")
				}
				return listen(ctx, heard)
			}))
			require.NoError(t, err)
			l, err := s.Acquire(t.Context(), request(name))
			require.NoError(t, err)
			owner, wake := queue(t, s, name)
			db := open(t, dsn)
			require.Eventually(t, func() bool {
				_, err := db.Exec("SELECT pg_notify('holdfast', $1)", owner)
				require.NoError(t, err)
				select {
				case <-wake:
					return true
				default:
					return false
				}
			}, time.Minute, 10*time.Millisecond)
			require.NoError(t, s.Release(t.Context(), l))
			require.NoError(t, s.Close())
			require.Eventually(t, func() bool {
				var listeners int
				err := db.QueryRow("SELECT count(*) FROM pg_stat_activity WHERE query ILIKE 'LISTEN %'").Scan(&listeners)
				return err == nil && listeners == 0
			}, time.Minute, 10*time.Millisecond, "nobody listens after Close")
		})
	}
}

// Each notification takes a lock of the whole server.
func TestAReleaseNotifiesOnlyWhoeverListens(t *testing.T) {
	dsn := start(t)
	polls, listens := newStore(t, "pgx", dsn), newStore(t, "pgx", dsn, pgstore.Listen(postgres.Listen(dsn)))
	conn, err := pgx.Connect(t.Context(), dsn)
	require.NoError(t, err)
	defer conn.Close(context.Background())
	_, err = conn.Exec(t.Context(), "LISTEN holdfast")
	require.NoError(t, err)

	var last string
	for _, waits := range []guard.Store{polls, listens} {
		l, err := polls.Acquire(t.Context(), request("x"))
		require.NoError(t, err)
		last, _ = queue(t, waits, "x")
		require.NoError(t, polls.Release(t.Context(), l))
		require.NoError(t, waits.Release(t.Context(), guard.Lease{Name: "x", Owner: last}))
	}
	n, err := conn.WaitForNotification(t.Context())
	require.NoError(t, err)
	assert.Equal(t, last, n.Payload)
}

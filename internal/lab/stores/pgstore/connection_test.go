package pgstore_test

import (
	"bufio"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
)

var drivers = []string{"pgx", "postgres"}

// connectAll has a store open all its connections, and returns the processes that serve them.
func connectAll(t *testing.T, dsn string, s *pgstore.Store) (pids []int) {
	t.Helper()
	db := open(t, dsn)
	tx, err := db.Begin()
	require.NoError(t, err)
	_, err = tx.Exec("LOCK holdfast")
	require.NoError(t, err)
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			_, _, err := s.Inspect(t.Context(), "x")
			assert.NoError(t, err)
		})
	}
	require.Eventually(t, func() bool {
		rows, err := db.Query("SELECT pid FROM pg_stat_activity WHERE wait_event_type = 'Lock'")
		require.NoError(t, err)
		defer rows.Close()
		for pids = nil; rows.Next(); {
			pids = append(pids, 0)
			require.NoError(t, rows.Scan(&pids[len(pids)-1]))
		}
		require.NoError(t, rows.Err())
		return len(pids) == 8
	}, time.Minute, time.Millisecond)
	require.NoError(t, tx.Commit())
	all.Wait()
	return pids
}

// A firewall that starts anew does the same: nothing arrives any more, and nobody is told.
func TestDeadConnectionsAreReplaced(t *testing.T) {
	for _, driver := range drivers {
		t.Run(driver, func(t *testing.T) {
			dsn := start(t)
			s := newStore(t, driver, dsn)
			r := request("x")
			r.TTL = time.Hour
			l, err := s.Acquire(t.Context(), r)
			require.NoError(t, err)
			for _, pid := range connectAll(t, dsn, s) {
				require.NoError(t, syscall.Kill(pid, syscall.SIGSTOP))
				t.Cleanup(func() { assert.NoError(t, syscall.Kill(pid, syscall.SIGCONT)) })
			}
			for end := time.Now().Add(time.Minute); ; { // one after the other they would take longer, or for ever with lib/pq
				if _, err = s.Renew(t.Context(), l); err == nil {
					return
				}
				require.ErrorIs(t, err, guard.ErrUnavailable)
				require.True(t, time.Now().Before(end), "%v", err)
			}
		})
	}
}

func TestClosedConnectionsAreNoError(t *testing.T) {
	for _, driver := range drivers {
		t.Run(driver, func(t *testing.T) {
			dsn := start(t)
			s := newStore(t, driver, dsn)
			closeAll := func() {
				for _, pid := range connectAll(t, dsn, s) {
					_, err := open(t, dsn).Exec("SELECT pg_terminate_backend($1, 60000)", pid)
					require.NoError(t, err)
				}
			}
			closeAll()
			_, err := s.Acquire(t.Context(), request("x"))
			require.NoError(t, err)
			closeAll()
			_, _, err = s.Inspect(t.Context(), "x")
			require.NoError(t, err)
		})
	}
}

// database/sql would send it again, and the second one would find no lease.
func TestAReleaseWhoseAnswerIsLostLooksLikeNoLostLock(t *testing.T) {
	dsn := start(t)
	u, err := url.Parse(dsn)
	require.NoError(t, err)
	var cut atomic.Bool
	proxy := link.StartWith(t, u.Host, func(c *link.Conn) link.Step {
		return func(d link.Direction, r *bufio.Reader) error {
			if _, err := r.Peek(1); err == nil && d == link.ToClient && cut.Swap(false) {
				c.HangUp() // The answer does not arrive.
			}
			return c.Forward(d, r)
		}
	})
	dsn = strings.Replace(dsn, u.Host, proxy.Addr(), 1)
	s := newStore(t, "postgres", dsn+"&binary_parameters=yes") // a single answer
	l, err := s.Acquire(t.Context(), request("x"))
	require.NoError(t, err)
	cut.Store(true)
	err = s.Release(t.Context(), l)
	require.ErrorIs(t, err, guard.ErrUnavailable)
	require.NotErrorIs(t, err, guard.ErrLost)
	require.ErrorIs(t, s.Release(t.Context(), l), guard.ErrLost, "it was carried out")
}

// Where each call has a transaction of its own, a machine may die before it commits.
func TestATransactionDoesNotOutliveItsMachine(t *testing.T) {
	dsn := start(t)
	db := open(t, dsn)
	_, err := db.Exec(`CREATE TABLE seen (patience text);
		CREATE FUNCTION see() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			INSERT INTO seen VALUES (current_setting('idle_in_transaction_session_timeout'));
			RETURN NULL;
		END $$;
		CREATE TRIGGER see AFTER INSERT ON holdfast EXECUTE FUNCTION see()`)
	require.NoError(t, err)
	_, err = newStore(t, "pgx", dsn).Acquire(t.Context(), request("x"))
	require.NoError(t, err)
	var patience string
	require.NoError(t, db.QueryRow("SELECT patience FROM seen").Scan(&patience))
	assert.Equal(t, "10s", patience)
}

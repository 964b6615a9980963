package pgstore_test

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
	"github.com/holdfast-go/holdfast/retry"
)

// proxied returns a proxy before the server at dsn, and the URL that leads through it.
func proxied(t *testing.T, dsn string) (*link.Link, string) {
	u, err := url.Parse(dsn)
	require.NoError(t, err)
	l := link.Start(t, u.Host)
	u.Host = l.Addr()
	return l, u.String()
}

func TestOnlyConfigurationErrorsArePermanent(t *testing.T) {
	t.Parallel()
	dsn := start(t)
	pooled, db := bouncer(t, dsn), open(t, dsn)
	execute(t, db, `CREATE ROLE crowded LOGIN CONNECTION LIMIT 0; CREATE ROLE secure LOGIN;
		DO $$ BEGIN EXECUTE format('COPY (VALUES (%L), (%L)) TO %L',
			'hostnossl all secure all reject', 'host all all all trust', current_setting('hba_file')); END $$;
		SELECT pg_reload_conf()`)
	awaitRow(t, db, "SELECT 1 WHERE pg_conf_load_time() > pg_postmaster_start_time()")
	for _, driver := range drivers {
		granted(t, newStore(t, driver, dsn+"&pool_max_conns=10"), request(driver))
		for cause, wrong := range map[string]string{
			"typo":             dsn + "&typo=1",
			"work_mem":         dsn + "&work_mem=much",
			"sslmode":          dsn + "d",
			"TLS|SSL":          strings.Replace(dsn, "disable", "require", 1),
			"no encryption":    strings.Replace(dsn, "postgres@", "secure@", 1),
			"no such database": strings.Replace(pooled, "/postgres?", "/other?", 1),
			"InSchema":         pooled + "&search_path=locks",
		} {
			_, err := newStore(t, driver, wrong).Acquire(t.Context(), request("x"))
			require.ErrorIs(t, err, guard.ErrUnavailable)
			assert.Regexp(t, cause, err.Error())
			assert.True(t, retry.IsPermanent(err), "%s: %v", driver, err)
		}
		// TLS is refused here, too, but the attempt without it may succeed later.
		_, err := newStore(t, driver, strings.NewReplacer("disable", "prefer", "postgres@", "crowded@").Replace(dsn)).Acquire(t.Context(), request("x"))
		require.ErrorContains(t, err, "too many connections")
		assert.False(t, retry.IsPermanent(err), "%s: %v", driver, err)
	}
}

func TestTroubleWithConnections(t *testing.T) {
	t.Parallel()
	dsn := start(t)
	db := open(t, dsn)

	t.Run("a refusing server gets few connections", func(t *testing.T) {
		for _, parameter := range []string{"&default_transaction_read_only=on", "&user=nobody"} {
			link, dsn := proxied(t, dsn)
			s, began := newStore(t, "pgx", dsn+parameter), time.Now()
			fail := func() {
				_, err := s.Acquire(t.Context(), request("x"))
				assert.ErrorIs(t, err, guard.ErrUnavailable)
			}
			fail()
			accepted, _ := link.Connections()
			assert.Equal(t, 1, accepted)
			var all sync.WaitGroup
			for range 200 {
				all.Go(fail)
			}
			all.Wait()
			accepted, _ = link.Connections()
			assert.LessOrEqual(t, accepted, 3+int(time.Since(began)/(40*time.Millisecond)))
		}
	})
	t.Run("a cancelled call keeps its connection", func(t *testing.T) {
		link, dsn := proxied(t, dsn)
		execute(t, db, "CREATE ROLE single LOGIN CONNECTION LIMIT 1; GRANT ALL ON holdfast TO single")
		s := newStore(t, "pgx", dsn+"&user=single")
		const backend = "SELECT max(pid) FROM pg_stat_activity WHERE usename = 'single'"
		for round := 0; ; round++ {
			require.Less(t, round, 10, "no round was fast enough to be conclusive")
			r := request(fmt.Sprint("cancelled", round))
			grantedSoon(t, s, r)
			before, began := number(t, db, backend), time.Now()
			link.StallReplies()
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
			_, err := s.Acquire(ctx, r)
			cancel()
			require.ErrorIs(t, err, context.DeadlineExceeded)
			link.Pass()
			grantedSoon(t, s, r)
			if time.Since(began) < time.Second { // After that the store does give up a connection.
				assert.Equal(t, before, number(t, db, backend))
				return
			}
		}
	})
	t.Run("an exhausted pool of PgBouncer is named", func(t *testing.T) {
		separate := bouncer(t, dsn) + "&default_query_exec_mode=exec"
		common := strings.Replace(separate, "/postgres?", "/small?", 1)
		s := newStore(t, "pgx", separate)
		l := granted(t, s, permit(t, 0))
		work, err := open(t, common).BeginTx(t.Context(), nil)
		require.NoError(t, err)
		defer func() { _ = work.Rollback() }()
		starved := newStore(t, "pgx", common)
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		_, err = starved.Renew(ctx, l)
		require.ErrorContains(t, err, "separate pool")
		_, err = s.Renew(t.Context(), l)
		require.NoError(t, err)
	})
	t.Run("a short lease that is lost behind an exhausted pool names it", func(t *testing.T) {
		common := strings.Replace(bouncer(t, dsn), "/postgres?", "/small?", 1) + "&default_query_exec_mode=exec"
		name := newGuard(t, common).With(guard.TTL(2 * time.Second)).Name("starved")
		err := guard.Do(t.Context(), name, func(ctx context.Context) error {
			work, err := open(t, common).BeginTx(t.Context(), nil)
			require.NoError(t, err)
			<-ctx.Done()
			return work.Rollback()
		})
		var lost *guard.LostError
		require.ErrorAs(t, err, &lost)
		assert.Equal(t, guard.LostDeadline, lost.Reason)
		require.ErrorIs(t, lost.Err, guard.ErrUnavailable)
		require.ErrorContains(t, lost.Err, "separate pool")
	})
	// The server raises the code with which PgBouncer reports a broken server connection. The sequence counts across rollbacks.
	t.Run("releases with an unknown outcome are not sent again", func(t *testing.T) {
		s := newStore(t, "pgx", dsn)
		execute(t, db, `CREATE SEQUENCE sent;
			CREATE FUNCTION crashed() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE protocol_violation; END $$;
			CREATE CONSTRAINT TRIGGER crashed AFTER UPDATE ON holdfast INITIALLY DEFERRED FOR EACH ROW
				WHEN (CASE WHEN new.owner = '' THEN nextval('sent') > 0 END) EXECUTE FUNCTION crashed()`)
		leases := make([]guard.Lease, 20)
		for i := range leases {
			leases[i] = granted(t, s, request(fmt.Sprint("unknown", i)))
		}
		var all sync.WaitGroup
		for _, l := range leases {
			all.Go(func() { assert.ErrorIs(t, s.Release(t.Context(), l), guard.ErrUnavailable) })
		}
		all.Wait()
		assert.Equal(t, len(leases), number(t, db, "SELECT last_value FROM sent"))
	})
}

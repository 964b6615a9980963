package pgstore_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
)

// crash kills a process of the server. That ends all others at once, and what was not flushed is lost.
func crash(t *testing.T, db *sql.DB) {
	t.Helper()
	var pid int
	var before, now time.Time
	require.NoError(t, db.QueryRow("SELECT pg_backend_pid(), stats_reset FROM pg_stat_wal").Scan(&pid, &before))
	require.NoError(t, syscall.Kill(pid, syscall.SIGKILL))
	require.Eventually(t, func() bool {
		err := db.QueryRow("SELECT stats_reset FROM pg_stat_wal").Scan(&now) // a crash loses the statistics
		return err == nil && now.After(before)
	}, time.Minute, 10*time.Millisecond)
}

// The server flushes nothing here unless a transaction insists.
func TestALeaseStandsAfterACrash(t *testing.T) {
	dsn := start(t, "synchronous_commit=off", "wal_writer_delay=10s")
	s := newStore(t, "pgx", dsn)
	refused := func(name string) *guard.HeldError {
		crash(t, open(t, dsn))
		for {
			_, err := s.Acquire(t.Context(), request(name))
			if held, is := errors.AsType[*guard.HeldError](err); is {
				return held
			}
			require.ErrorIs(t, err, guard.ErrUnavailable, "its connection is dead")
		}
	}
	l, err := s.Acquire(t.Context(), request("x"))
	require.NoError(t, err)
	assert.Equal(t, l.Token, refused("x").Token)

	l.TTL = time.Hour
	l, err = s.Renew(t.Context(), l)
	require.NoError(t, err)
	assert.Greater(t, refused("x").RetryIn, 50*time.Minute)

	l.Rest, l.Value = time.Hour, "42"
	require.NoError(t, s.Release(t.Context(), l))
	assert.Equal(t, "42", refused("x").Value)

	// Calls that are made at once share a transaction. Here one is granted, and the next refused.
	_, err = open(t, dsn).Exec(`SELECT holdfast_acquire(name, repeat(name, 22), 3600000000, 0, '', '', true, false) FROM unnest('{w,x}'::text[]) name`)
	require.NoError(t, err)
	refused("w")
}

// freeze stops the process that served the last call.
func freeze(t *testing.T, dsn string) {
	t.Helper()
	var pid int
	require.NoError(t, open(t, dsn).QueryRow("SELECT pid FROM pg_stat_activity WHERE query LIKE '%holdfast_%' AND pid <> pg_backend_pid() ORDER BY query_start DESC").Scan(&pid))
	require.NoError(t, syscall.Kill(pid, syscall.SIGSTOP))
	t.Cleanup(func() { assert.NoError(t, syscall.Kill(pid, syscall.SIGCONT)) })
}

// cutOff makes a call that ends before its answer comes.
func cutOff(t *testing.T, call func(context.Context) error) {
	t.Helper()
	cause := errors.New("enough")
	ctx, cancel := context.WithTimeoutCause(t.Context(), 100*time.Millisecond, cause)
	defer cancel()
	began := time.Now()
	err := call(ctx)
	require.ErrorIs(t, err, cause)
	require.ErrorIs(t, err, guard.ErrUnavailable)
	assert.Less(t, time.Since(began), time.Second)
}

// lib/pq itself goes on waiting for the answer.
func TestACallEndsWithItsContextWhileTheServerIsSilent(t *testing.T) {
	for _, driver := range []string{"pgx", "postgres"} {
		t.Run(driver, func(t *testing.T) {
			dsn := start(t)
			s := newStore(t, driver, dsn)
			l, err := s.Acquire(t.Context(), request("x"))
			require.NoError(t, err)
			for range 3 {
				freeze(t, dsn)
				cutOff(t, func(ctx context.Context) error { _, err := s.Renew(ctx, l); return err })
				_, err = s.Renew(t.Context(), l)
				require.NoError(t, err, "the next call has another connection")
			}
		})
	}
}

// The name would be blocked for a TTL.
func TestALateRequestOfAReleasedOwnerGetsNothing(t *testing.T) {
	dsn := start(t)
	sent := make(chan struct{}, 8)
	s := newStore(t, watched{onOpen: func() {}, onQuery: func(any) { sent <- struct{}{} }}.register(), dsn)
	_, err := s.Acquire(t.Context(), request("other"))
	require.NoError(t, err)
	<-sent
	freeze(t, dsn)
	r := request("x")
	cutOff(t, func(limited context.Context) error {
		ctx, cancel := context.WithCancelCause(t.Context()) // It must not end before the request is sent.
		context.AfterFunc(limited, func() { <-sent; cancel(context.Cause(limited)) })
		_, err := s.Acquire(ctx, r)
		return err
	})
	l, err := s.Acquire(t.Context(), r)
	require.NoError(t, err)
	require.NoError(t, s.Release(t.Context(), l))
	_, err = s.Acquire(t.Context(), r) // as the first request, if the network held it up
	require.ErrorIs(t, err, guard.ErrLost)
}

func TestWithoutItsSchemaTheStoreSaysSo(t *testing.T) {
	s := newStore(t, "pgx", postgres.Start(t))
	_, err := s.Acquire(t.Context(), request("x"))
	require.ErrorIs(t, err, guard.ErrUnsupported)
	require.ErrorContains(t, err, "pgstore.Schema")
}

// In any other, drivers differ in what they make of "é".
func TestTheSchemaNeedsUTF8(t *testing.T) {
	dsn := postgres.Start(t)
	_, err := open(t, dsn).Exec("CREATE DATABASE old ENCODING 'LATIN1' TEMPLATE template0")
	require.NoError(t, err)
	_, err = open(t, strings.Replace(dsn, "/postgres?", "/old?", 1)).Exec(pgstore.Schema())
	require.ErrorContains(t, err, "needs a database with the encoding UTF8, and this one has LATIN1")
}

func TestRightsOnTheTableAreEnough(t *testing.T) {
	dsn := start(t)
	admin := open(t, dsn)
	_, err := admin.Exec("CREATE ROLE app LOGIN")
	require.NoError(t, err)
	s := newStore(t, "pgx", dsn+"&user=app")
	for _, s := range []*pgstore.Store{s, newStore(t, "pgx", dsn+"&user=nobody")} {
		_, err = s.Acquire(t.Context(), request("x"))
		require.ErrorIs(t, err, guard.ErrUnavailable)
		var permanent interface{ Permanent() bool }
		require.ErrorAs(t, err, &permanent, "asking again is of no use")
		require.True(t, permanent.Permanent())
	}

	_, err = admin.Exec("GRANT SELECT, INSERT, UPDATE, DELETE ON holdfast TO app")
	require.NoError(t, err)
	for i := range 100 { // a new row may have an old one deleted
		l, err := s.Acquire(t.Context(), request(fmt.Sprint("x", i)))
		require.NoError(t, err)
		l, err = s.Renew(t.Context(), l)
		require.NoError(t, err)
		require.NoError(t, s.Release(t.Context(), l))
	}
}

// A release that was refused is tried again: somebody may give the right back.
func TestAReleaseOutlivesAMissingRight(t *testing.T) {
	dsn := start(t)
	admin := open(t, dsn)
	run := func(statement string) {
		_, err := admin.Exec(statement)
		require.NoError(t, err)
	}
	run("CREATE ROLE app LOGIN")
	run("GRANT SELECT, INSERT, UPDATE, DELETE ON holdfast TO app")
	g, err := guard.New(newStore(t, "pgx", dsn+"&user=app"), guard.TTL(time.Hour))
	require.NoError(t, err)
	require.NoError(t, guard.Do(t.Context(), g.Name("x"), func(context.Context) error {
		run("REVOKE UPDATE, DELETE ON holdfast FROM app")
		time.AfterFunc(100*time.Millisecond, func() { run("GRANT UPDATE, DELETE ON holdfast TO app") })
		return nil
	}))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	require.NoError(t, guard.Do(ctx, newGuard(t, dsn).Name("x"), func(context.Context) error { return nil }))
	require.NoError(t, g.Close(t.Context()))
}

func TestTheSchemaMayBeRunAgain(t *testing.T) {
	dsn := start(t)
	s := newStore(t, "pgx", dsn)
	l, err := s.Acquire(t.Context(), request("x"))
	require.NoError(t, err)
	_, err = open(t, dsn).Exec(pgstore.Schema())
	require.NoError(t, err)
	_, err = s.Renew(t.Context(), l)
	require.NoError(t, err)
}

// PostgreSQL takes neither for text.
func TestALabelMayHaveAnyBytes(t *testing.T) {
	s := newStore(t, "pgx", start(t))
	r := request("x")
	r.Label = "a\x00b\xff"
	_, err := s.Acquire(t.Context(), r)
	require.NoError(t, err)
	_, err = s.Acquire(t.Context(), request("x"))
	var held *guard.HeldError
	require.ErrorAs(t, err, &held)
	assert.Equal(t, "ab", held.Holder)
}

// Names that are used once would fill the table.
func TestDeadRowsAreDeletedByNewOnes(t *testing.T) {
	dsn := start(t)
	db := open(t, dsn)
	_, err := db.Exec(`INSERT INTO holdfast (name, expires)
		SELECT 'old' || i, holdfast_now() - 3700000000 FROM generate_series(1, 5000) i UNION ALL
		SELECT 'young' || i, holdfast_now() - 3500000000 FROM generate_series(1, 1000) i`)
	require.NoError(t, err)
	s := newStore(t, "pgx", dsn)
	for i := range 500 {
		l, err := s.Acquire(t.Context(), request(fmt.Sprint("new", i)))
		require.NoError(t, err)
		require.NoError(t, s.Release(t.Context(), l))
	}
	count := func(prefix string) (n int) {
		require.NoError(t, db.QueryRow("SELECT count(*) FROM holdfast WHERE starts_with(name, $1)", prefix).Scan(&n))
		return n
	}
	assert.Less(t, count("old"), 500)
	assert.Equal(t, 1000, count("young"))
	assert.Equal(t, 500, count("new"))
}

func TestAClockThatWasSetBackStopsNobody(t *testing.T) {
	dsn := start(t)
	s := newStore(t, "pgx", dsn)
	l, err := s.Acquire(t.Context(), request("x"))
	require.NoError(t, err)
	require.NoError(t, s.Release(t.Context(), l))
	var last fence.Token
	require.NoError(t, open(t, dsn).QueryRow("UPDATE holdfast SET token = token + 600000000, expires = expires + 600000000 RETURNING token").Scan(&last))
	l, err = s.Acquire(t.Context(), request("x"))
	require.NoError(t, err)
	assert.Greater(t, l.Token, last)

	_, err = open(t, dsn).Exec("UPDATE holdfast SET token = token + 7200000000") // as if it had been granted 2 h ahead
	require.NoError(t, err)
	l.Token += 7200000000
	_, err = s.Renew(t.Context(), l)
	require.NoError(t, err)
}

// They have what they wanted, and do not come back.
func TestNobodyWaitsForThoseWhoWereToldAValue(t *testing.T) {
	s := newStore(t, "pgx", start(t))
	l, err := s.Acquire(t.Context(), request("x"))
	require.NoError(t, err)
	waiter := request("x")
	waiter.Queue = true
	_, err = s.Acquire(t.Context(), waiter)
	held, _ := errors.AsType[*guard.HeldError](err)
	require.NotNil(t, held, "%v", err)
	l.Rest, l.Value = 200*time.Millisecond, "42"
	require.NoError(t, s.Release(t.Context(), l))
	<-held.Wake
	for held != nil {
		_, err = s.Acquire(t.Context(), request("x"))
		held, _ = errors.AsType[*guard.HeldError](err)
		require.True(t, held == nil || held.Rests, "%v", err)
	}
	require.NoError(t, err)
}

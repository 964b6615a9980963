package mysqlstore_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
)

// holdAndSave takes "x" and saves a value. It returns a check that the server still has both.
func holdAndSave(t *testing.T, s *mysqlstore.Store) (check func()) {
	t.Helper()
	r := request("x")
	r.Floor = fence.Token(time.Now().Add(30 * time.Minute).UnixMicro()) // The clock alone would give the next holder a lower token.
	l, err := s.Acquire(t.Context(), r)
	require.NoError(t, err)
	_, err = s.Save(t.Context(), l, guard.Saved{Value: "42", Version: guard.Version{Token: l.Token, Count: 1}, Keep: time.Hour})
	require.NoError(t, err)
	return func() {
		require.ErrorIs(t, refusal(t, s), guard.ErrHeld)
		_, err := s.Renew(t.Context(), l)
		require.NoError(t, err)
		require.NoError(t, s.Release(t.Context(), l))
		next := acquire(t, s, "x")
		assert.Greater(t, next.Token, l.Token)
		saved, err := s.Load(t.Context(), next)
		require.NoError(t, err)
		assert.Equal(t, "42", saved.Value)
	}
}

func requireOutage(t *testing.T, err error, text string) {
	t.Helper()
	require.ErrorIs(t, err, guard.ErrUnavailable)
	require.ErrorContains(t, err, text)
	require.False(t, permanent(err), err)
}

func TestLeasesTokensAndSavedValuesSurviveACrash(t *testing.T) {
	onBoth(t, func(t *testing.T, d database) {
		s := open(t, d.dsn)
		check := holdAndSave(t, s)
		d.server.Kill()
		err := refusal(t, s)
		require.NoError(t, d.server.Restart())
		requireOutage(t, err, "")
		check()
	})
}

// replicate starts a read-only replica of an empty d. Promoting it waits until it has caught up.
func (d database) replicate(t *testing.T) (replica database, promote func()) {
	t.Helper()
	server := mysqlserver.Use(t, d.flavor, "--read-only")
	replica = d.createOn(t, server)
	dialect := strings.NewReplacer()
	if d.flavor == mysqlserver.MySQL {
		dialect = strings.NewReplacer("MASTER STATUS", "BINARY LOG STATUS", "MASTER TO", "REPLICATION SOURCE TO SOURCE_SSL=1,", "MASTER_", "SOURCE_")
	}
	host, port, _ := net.SplitHostPort(d.server.Addr())
	at := d.row(t, dialect.Replace("SHOW MASTER STATUS"))
	replica.exec(t, dialect.Replace(fmt.Sprintf(
		"CHANGE MASTER TO MASTER_HOST='%s', MASTER_PORT=%s, MASTER_USER='%s', MASTER_PASSWORD='%s', MASTER_LOG_FILE='%s', MASTER_LOG_POS=%s",
		host, port, mysqlserver.User, mysqlserver.Password, at[0], at[1])))
	replica.exec(t, "START REPLICA")
	return replica, func() {
		at := d.row(t, dialect.Replace("SHOW MASTER STATUS"))
		require.NotEqual(t, "-1", replica.row(t, dialect.Replace(fmt.Sprintf("SELECT MASTER_POS_WAIT('%s', %s, 60)", at[0], at[1])))[0])
		replica.exec(t, "STOP REPLICA")
		replica.exec(t, "SET GLOBAL read_only = 0")
	}
}

// The user is an administrator, whom read_only would not stop.
func TestAReplicaIsRefusedUntilItIsPromotedAndThenHasTheLocks(t *testing.T) {
	onBoth(t, func(t *testing.T, d database) {
		replica, promote := d.replicate(t)
		early := open(t, replica.dsn)
		requireOutage(t, refusal(t, early), "read-only")
		requireOutage(t, early.List(t.Context(), func(guard.State) bool { return true }), "read-only")
		requireOutage(t, early.Check(t.Context()), "read-only")

		endpoint, dsn := d.proxy(t)
		d.create(t, "x") // No sweep may keep a second connection busy.
		s := open(t, dsn)
		check := holdAndSave(t, s)
		d.setGlobal(t, "read_only", 1, 0)
		requireOutage(t, refusal(t, s), "read-only")
		promote()
		endpoint.Retarget(replica.server.Addr())
		check()
	})
}

func TestAFreshProcessGetsADeadHoldersNameAtItsFirstTry(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		dead := acquire(t, open(t, d.after(0)), "x")
		require.ErrorIs(t, refusal(t, open(t, d.after(dead.TTL-time.Second))), guard.ErrHeld)
		assert.Greater(t, acquire(t, open(t, d.after(dead.TTL)), "x").Token, dead.Token)
	})
}

// The waiters write the row many times during each round trip of the holder.
func TestASlowHolderOutlastsManyWaitersWhoSeeNoOutage(t *testing.T) {
	onBoth(t, func(t *testing.T, d database) {
		const ttl = 6 * time.Second
		link, dsn := d.proxy(t)
		lock, err := guard.Acquire(t.Context(), lockOn(t, dsn, guard.TTL(ttl)))
		require.NoError(t, err)
		link.Delay(50*time.Millisecond, 50*time.Millisecond)
		contest, cancel := context.WithTimeout(t.Context(), ttl+time.Second)
		defer cancel()
		var waiters sync.WaitGroup
		for range 8 {
			patient, hasty := lockOn(t, d.dsn).Wait(ttl/2+time.Second/2), open(t, d.dsn)
			waiters.Go(func() {
				for contest.Err() == nil && !t.Failed() {
					assert.ErrorIs(t, guard.Do(t.Context(), patient, nothing), guard.ErrHeld)
				}
			})
			waiters.Go(func() { // This one has no deadline, which a busy machine could miss.
				for contest.Err() == nil && !t.Failed() {
					r := request("x")
					r.Queue = true
					_, err := hasty.Acquire(t.Context(), r)
					assert.ErrorIs(t, err, guard.ErrHeld)
					time.Sleep(50 * time.Millisecond)
					assert.NoError(t, hasty.Release(t.Context(), guard.Lease{Request: r}))
				}
			})
		}
		waiters.Wait()
		require.NoError(t, lock.Release())
	})
}

func (d database) proxy(t *testing.T) (p *link.Link, dsn string) {
	t.Helper()
	p = link.Start(t, d.server.Addr())
	return p, strings.Replace(d.dsn, d.server.Addr(), p.Addr(), 1)
}

// database/sql would dial three times for each attempt if the driver reported a bad connection.
func TestAProxyThatHangsUpGetsTenDialsASecond(t *testing.T) {
	t.Parallel()
	proxy := link.Start(t, link.NoServer)
	g, err := guard.New(open(t, "app@tcp("+proxy.Addr()+")/shop"))
	require.NoError(t, err)
	began := time.Now()
	var all sync.WaitGroup
	for i := range 20 {
		all.Go(func() {
			assert.ErrorIs(t, guard.Do(t.Context(), g.Name(fmt.Sprint(i)).Wait(2*time.Second), nothing), guard.ErrUnavailable)
		})
		time.Sleep(100 * time.Millisecond)
	}
	all.Wait()
	dials, _ := proxy.Connections()
	took := time.Since(began)
	t.Logf("%d dials in %v", dials, took)
	const beforeTheFirstFailure = 16 // On a busy machine, several statements may dial at once.
	assert.LessOrEqual(t, float64(dials), beforeTheFirstFailure+10*took.Seconds())
}

package safesql_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/internal/safesql"
)

const distantLogin = 400 * time.Millisecond

// silentUntil has dials hang for good if they begin before that time.
func silentUntil(back *time.Time) *logins {
	return &logins{plan: func(int) (time.Duration, error) {
		if time.Now().Before(*back) {
			return time.Hour, nil
		}
		return distantLogin, nil
	}}
}

// Each caller keeps its connection and asks again after an error. Their dials time out one after the other.
func TestAllCallersHaveAConnectionTwoLoginsAfterASpareHasFoundTheServer(t *testing.T) {
	const callers, closeWithin = 30, 50 * time.Millisecond
	const bound = 3*time.Second + 2*distantLogin + closeWithin
	for _, ignoresContext := range []bool{false, true} {
		for silence := 9 * time.Second; silence < 30*time.Second; silence += 730 * time.Millisecond {
			var back time.Time
			l := silentUntil(&back)
			l.ignoresContext = ignoresContext
			onLogins(t, l, func(t *testing.T, db *sql.DB) {
				back = time.Now().Add(silence)
				var all sync.WaitGroup
				for range callers {
					all.Go(func() {
						conn, err := safesql.Conn(t.Context(), db)
						for err != nil {
							conn, err = safesql.Conn(t.Context(), db)
						}
						assert.LessOrEqual(t, time.Since(back), bound, "after a silence of %v", silence)
						time.Sleep(time.Minute)
						assert.NoError(t, conn.Close())
					})
					time.Sleep(290 * time.Millisecond)
				}
				all.Wait()
			})
		}
	}
}

// slowToClose is a connector whose cancelled dials take a moment to end.
type slowToClose struct {
	*logins

	sockets, most int
}

func (s *slowToClose) Connect(ctx context.Context) (driver.Conn, error) {
	s.locked(func() { s.sockets++; s.most = max(s.most, s.sockets) })
	conn, err := s.logins.Connect(ctx)
	if err != nil {
		time.Sleep(time.Millisecond)
		s.locked(func() { s.sockets-- })
	}
	return conn, err
}

func TestAnOvertakenDialEndsBeforeItsSuccessorBegins(t *testing.T) {
	const callers = 30
	synctest.Test(t, func(t *testing.T) {
		back := time.Now().Add(time.Second)
		server := &slowToClose{logins: silentUntil(&back)}
		db := safesql.OpenConnector(server, safesql.Login{})
		defer db.Close()
		var all sync.WaitGroup
		for range callers {
			all.Go(func() { assert.NoError(t, db.Ping()) })
		}
		all.Wait()
		server.locked(func() { assert.LessOrEqual(t, server.most, callers+safesql.SpareDials) })
	})
}

func TestAnOvertakenDialIsNotRepeatedForACallerWhoHasLeft(t *testing.T) {
	const callers = 8
	var back time.Time
	l := silentUntil(&back)
	onLogins(t, l, func(t *testing.T, db *sql.DB) {
		back = time.Now().Add(time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var all sync.WaitGroup
		for range callers {
			all.Go(func() { assert.ErrorIs(t, db.PingContext(ctx), context.DeadlineExceeded) })
		}
		all.Wait()
		dialed, dialing, open := l.counts()
		assert.Equal(t, callers+1, dialed)
		assert.Zero(t, dialing)
		assert.Equal(t, 1, open, "the spare's connection serves the next caller")
	})
}

// lib/pq finishes a login although the spare's time is over.
func TestASpareThatIsNoFasterEndsNoOtherDial(t *testing.T) {
	const login = 8 * time.Second
	l := taking(login)
	l.ignoresContext = true
	onLogins(t, l, func(t *testing.T, db *sql.DB) {
		db.SetMaxIdleConns(0)
		var all sync.WaitGroup
		for range 40 {
			all.Go(func() {
				began := time.Now()
				assert.NoError(t, db.Ping())
				assert.LessOrEqual(t, time.Since(began), login)
			})
			time.Sleep(700 * time.Millisecond)
		}
		all.Wait()
	})
}

func TestASpareEndsNoDialThatIsNotOverdue(t *testing.T) {
	const ordinary = 2900 * time.Millisecond
	l := &logins{plan: func(number int) (time.Duration, error) {
		return []time.Duration{time.Hour, distantLogin, ordinary}[min(number, 3)-1], nil
	}}
	onLogins(t, l, func(t *testing.T, db *sql.DB) {
		var first sync.WaitGroup
		defer first.Wait()
		first.Go(func() { assert.NoError(t, db.Ping()) })
		time.Sleep(3*time.Second + distantLogin/2) // The spare is under way.
		require.NoError(t, db.Ping())
		dialed, _, open := l.counts()
		assert.Equal(t, 3, dialed)
		assert.Equal(t, 2, open)
	})
}

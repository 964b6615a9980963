package safesql_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/internal/safesql"
)

// logins is a connector. Its connections close when they are pinged with an ended context, as those of pgx do.
type logins struct {
	plan           func(number int) (takes time.Duration, err error) // Dials are numbered from 1.
	ignoresContext bool

	mu                      sync.Mutex
	dialed, dialing, atOnce int
	open                    int
}

func taking(d time.Duration) *logins {
	return &logins{plan: func(int) (time.Duration, error) { return d, nil }}
}

func (*logins) Driver() driver.Driver { return nil }

func (l *logins) locked(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

func (l *logins) Connect(ctx context.Context) (driver.Conn, error) {
	var takes time.Duration
	var err error
	l.locked(func() { l.dialed++; takes, err = l.plan(l.dialed) })
	if l.ignoresContext {
		ctx = context.WithoutCancel(ctx)
	}
	time.Sleep(time.Nanosecond) // A dial that was cancelled at this instant ends first.
	l.locked(func() { l.dialing++; l.atOnce = max(l.atOnce, l.dialing) })
	defer l.locked(func() { l.dialing-- })
	select {
	case <-time.After(takes - time.Nanosecond):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if err != nil {
		return nil, err
	}
	l.locked(func() { l.open++ })
	return session{logins: l}, nil
}

// counts waits until nothing more happens at this instant.
func (l *logins) counts() (dialed, dialing, open int) {
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.dialed, l.dialing, l.open
}

type session struct {
	driver.Conn
	logins *logins
}

func (s session) Close() error { s.logins.locked(func() { s.logins.open-- }); return nil }

func (session) Ping(ctx context.Context) error {
	if ctx.Err() != nil {
		return driver.ErrBadConn
	}
	return nil
}

// onLogins runs a test in a bubble, and checks that Close leaves no connection behind.
func onLogins(t *testing.T, l *logins, test func(*testing.T, *sql.DB)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		db := safesql.OpenConnector(l, safesql.Login{})
		defer func() {
			assert.NoError(t, db.Close())
			time.Sleep(2 * time.Hour)
			_, _, open := l.counts()
			assert.Zero(t, open)
		}()
		test(t, db)
	})
}

func TestADialOutlivesItsCallerAndServesTheNext(t *testing.T) {
	for name, use := range map[string]func(context.Context, *sql.DB) error{
		"Conn": func(ctx context.Context, db *sql.DB) error { _, err := safesql.Conn(ctx, db); return err },
		"Ping": func(ctx context.Context, db *sql.DB) error { return db.PingContext(ctx) },
	} {
		l := taking(1200 * time.Millisecond)
		onLogins(t, l, func(t *testing.T, db *sql.DB) {
			ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
			defer cancel()
			require.ErrorIs(t, use(ctx, db), context.DeadlineExceeded, name)
			require.NoError(t, db.Ping(), name)
			dialed, _, _ := l.counts()
			assert.Equal(t, 1, dialed, name)
		})
	}
}

func TestADialThatHangsEndsAfterTwelveSeconds(t *testing.T) {
	for _, ignoresContext := range []bool{false, true} {
		l := taking(time.Hour)
		l.ignoresContext = ignoresContext
		onLogins(t, l, func(t *testing.T, db *sql.DB) {
			began := time.Now()
			err := db.Ping()
			assert.Equal(t, 12*time.Second, time.Since(began))
			require.EqualError(t, err, "no connection within 12s")
			require.NotErrorIs(t, err, context.DeadlineExceeded)
			if !ignoresContext {
				time.Sleep(3*time.Second + time.Millisecond) // A short spare gets its full time.
				_, dialing, _ := l.counts()
				assert.Equal(t, 1, dialing, "only the long spare")
				time.Sleep(3 * time.Minute)
				_, dialing, _ = l.counts()
				assert.Zero(t, dialing)
			}
		})
	}
}

// With connect_timeout=10, pgx tries the second host after 10 s.
func TestASlowLoginSucceedsWhateverBecomesOfTheSpareDials(t *testing.T) {
	for _, spareErr := range []error{nil, errors.New("too many connections")} {
		l := &logins{plan: func(number int) (time.Duration, error) {
			if number > 1 && spareErr != nil {
				return time.Millisecond, spareErr
			}
			return 11 * time.Second, nil
		}}
		onLogins(t, l, func(t *testing.T, db *sql.DB) {
			began := time.Now()
			require.NoError(t, db.Ping())
			assert.Equal(t, 11*time.Second, time.Since(began))
			dialed, _, _ := l.counts()
			assert.Equal(t, 4, dialed, "spare dials begin after 3, 6 and 9 s")
		})
	}
}

// The first host is off, and the URL has connect_timeout=15, or none.
func TestAServerIsReachedAlthoughEachLoginTakesLongerThanTheLimit(t *testing.T) {
	for _, login := range []time.Duration{15 * time.Second, 128 * time.Second} {
		l := taking(login)
		onLogins(t, l, func(t *testing.T, db *sql.DB) {
			db.SetMaxIdleConns(0)
			for range 2 {
				began := time.Now()
				for db.Ping() != nil {
					require.Less(t, time.Since(began), time.Hour)
				}
				assert.Equal(t, 12*time.Second+login, time.Since(began))
			}
			l.locked(func() { assert.LessOrEqual(t, l.atOnce, 1+safesql.SpareDials) })
		})
	}
}

// A socket gets the context's deadline, so the driver may report it before the context has ended.
func TestADialThatReportsTheLimitItselfHasRunOutOfTime(t *testing.T) {
	for range 100 {
		l := &logins{ignoresContext: true, plan: func(int) (time.Duration, error) {
			return safesql.ConnectLimit, errors.New("i/o timeout")
		}}
		onLogins(t, l, func(t *testing.T, db *sql.DB) {
			require.EqualError(t, db.Ping(), "no connection within 12s")
		})
	}
}

func TestALateConnectionThatNobodyWantsIsClosed(t *testing.T) {
	l := taking(15 * time.Second)
	onLogins(t, l, func(t *testing.T, db *sql.DB) {
		require.Error(t, db.Ping())
		time.Sleep(16 * time.Second)
		_, _, open := l.counts()
		assert.Equal(t, 1, open)
		time.Sleep(12 * time.Second)
		_, _, open = l.counts()
		assert.Zero(t, open)
	})
}

func TestASlowServerGetsOneMoreLoginInThreeSeconds(t *testing.T) {
	l := taking(4 * time.Second)
	onLogins(t, l, func(t *testing.T, db *sql.DB) {
		db.SetMaxIdleConns(0)
		var all sync.WaitGroup
		for range 20 {
			all.Go(func() { assert.NoError(t, db.Ping()) })
			time.Sleep(100 * time.Millisecond)
		}
		all.Wait()
		dialed, _, _ := l.counts()
		assert.Equal(t, 20+1, dialed)
	})
}

func TestAnOrdinaryLoginOrRefusalCostsOneDial(t *testing.T) {
	const takes = 2900 * time.Millisecond
	for _, outcome := range []error{nil, errors.New("refused")} {
		l := &logins{plan: func(int) (time.Duration, error) { return takes, outcome }}
		onLogins(t, l, func(t *testing.T, db *sql.DB) {
			began := time.Now()
			require.ErrorIs(t, db.Ping(), outcome)
			assert.Equal(t, takes, time.Since(began))
			time.Sleep(time.Minute)
			dialed, _, _ := l.counts()
			assert.Equal(t, 1, dialed)
		})
	}
}

func TestDialsThatHangGetAConnectionSoonAfterTheServerIsBack(t *testing.T) {
	const callers = 8
	for _, ignoresContext := range []bool{false, true} {
		for gap := 100 * time.Millisecond; gap < 9*time.Second; gap += time.Second {
			var back time.Time
			l := &logins{ignoresContext: ignoresContext, plan: func(int) (time.Duration, error) {
				if time.Now().Before(back) {
					return time.Hour, nil
				}
				return time.Millisecond, nil
			}}
			onLogins(t, l, func(t *testing.T, db *sql.DB) {
				back = time.Now().Add(gap)
				var all sync.WaitGroup
				for range callers {
					all.Go(func() { assert.NoError(t, db.Ping()) })
				}
				all.Wait()
				assert.Less(t, time.Since(back), 3*time.Second, gap)
				if !ignoresContext {
					l.locked(func() { assert.Equal(t, callers+1, l.atOnce, gap) })
				}
			})
		}
	}
}

func TestCloseEndsADial(t *testing.T) {
	l := taking(time.Hour)
	onLogins(t, l, func(t *testing.T, db *sql.DB) {
		require.Error(t, db.Ping())
		const closeAfter = 4 * time.Second // Both spare dials are running by then.
		time.AfterFunc(closeAfter, func() { _ = db.Close() })
		began := time.Now()
		require.ErrorContains(t, db.Ping(), "closed")
		assert.Equal(t, closeAfter, time.Since(began))
		_, dialing, _ := l.counts()
		assert.Zero(t, dialing)
	})
}

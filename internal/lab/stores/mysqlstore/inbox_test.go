package mysqlstore_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
)

// intercepted is a driver that passes each UPDATE to a function, which may send it.
type intercepted struct {
	driver.Conn
	driver.QueryerContext
	update func(statement string, send func() (driver.Result, error)) (driver.Result, error)
}

func (i intercepted) Open(dsn string) (driver.Conn, error) {
	c, err := mysql.MySQLDriver{}.Open(dsn)
	if err != nil {
		return nil, err
	}
	return intercepted{c, c.(driver.QueryerContext), i.update}, nil
}

func (i intercepted) ExecContext(ctx context.Context, statement string, args []driver.NamedValue) (driver.Result, error) {
	send := func() (driver.Result, error) { return i.Conn.(driver.ExecerContext).ExecContext(ctx, statement, args) }
	if strings.HasPrefix(statement, "UPDATE") {
		return i.update(statement, send)
	}
	return send()
}

func (i intercepted) open(t *testing.T, dsn string) *mysqlstore.Store {
	t.Helper()
	name := request("").Owner
	sql.Register(name, i)
	s, err := mysqlstore.Open(name, dsn)
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// before returns a driver that calls f before each UPDATE.
func before(f func()) intercepted {
	return intercepted{update: func(_ string, send func() (driver.Result, error)) (driver.Result, error) { f(); return send() }}
}

func shared(t *testing.T, s guard.Store) guard.Lease {
	t.Helper()
	r := request("x")
	r.Places = 10
	l, err := s.Acquire(t.Context(), r)
	require.NoError(t, err)
	return l
}

// sessions returns parameters under which a server evaluates a statement differently.
func (d database) sessions() []string {
	if d.flavor == mysqlserver.MariaDB {
		return []string{"", unusual, "?sql_mode='SIMULTANEOUS_ASSIGNMENT,EMPTY_STRING_IS_NULL'"}
	}
	return []string{"", unusual}
}

func TestTheCallsOfAProcessThatLosesEveryRaceAreAppliedByTheWinner(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		winner := open(t, d.dsn)
		theirs := shared(t, winner)
		for _, session := range d.sessions() {
			loser := before(func() {
				_, err := winner.Renew(t.Context(), theirs)
				assert.NoError(t, err)
			}).open(t, d.dsn+session)
			l := shared(t, loser)
			l.TTL = time.Hour
			_, err := loser.Renew(t.Context(), l)
			require.NoError(t, err, session)
			holders, _, err := winner.Inspect(t.Context(), "x")
			require.NoError(t, err)
			require.Len(t, holders, 2)
			assert.Greater(t, holders[1].RetryIn, 50*time.Minute)
			require.NoError(t, loser.Release(t.Context(), l), session)
			assert.Len(t, list(t, winner), 1)
			assert.Equal(t, []string{"0", "0"}, d.row(t, "SELECT priority, LOCATE('calls', inbox) FROM holdfast"), "nothing is reserved or left")
		}
	})
}

func TestAWriteKeepsANoteThatCameAfterItsRead(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		for _, session := range d.sessions() {
			d.exec(t, "DELETE FROM holdfast")
			d.create(t, "x")
			d.exec(t, "UPDATE holdfast SET inbox = 'early\n'")
			acquire(t, before(func() { d.exec(t, "UPDATE holdfast SET inbox = CONCAT(inbox, 'late\n')") }).open(t, d.dsn+session), "x")
			assert.Regexp(t, `^\{"from":"\w+","seq":1,"until":"[^"]+"\}\nlate\n$`, d.row(t, "SELECT inbox FROM holdfast")[0])
		}
	})
}

func TestAFullInboxTakesOnlyTheNotesOfHolders(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		l := shared(t, open(t, d.dsn))
		renew := func(s guard.Store) { _, err := s.Renew(t.Context(), l); require.NoError(t, err) }
		enter := func(s guard.Store) { shared(t, s) }
		for i, c := range []struct {
			call         func(guard.Store)
			notes, after int
		}{{enter, 15, 16}, {enter, 16, 16}, {renew, 31, 32}, {renew, 32, 32}} {
			var notes []int
			c.call(before(func() {
				if notes == nil {
					d.exec(t, "UPDATE holdfast SET version = CONCAT('+', ?), inbox = ?", i, strings.Repeat(`{"calls":[{}]}`+"\n", c.notes))
				}
				notes = append(notes, strings.Count(d.row(t, "SELECT inbox FROM holdfast")[0], `"calls":`))
			}).open(t, d.dsn))
			assert.Equal(t, []int{c.notes, c.after}, notes)
			assert.NotContains(t, d.row(t, "SELECT inbox FROM holdfast")[0], "calls")
		}
	})
}

func TestAStatementThatArrivesAfterItsProcessHasExitedTakesNoName(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		d.create(t, "x")
		var late string
		s := intercepted{update: func(statement string, send func() (driver.Result, error)) (driver.Result, error) {
			if late == "" && strings.Contains(statement, "LAST_INSERT_ID") {
				late = statement
				return nil, assert.AnError
			}
			return send()
		}}.open(t, d.after(0)) // The clock stands still, so the note cannot expire.
		r := request("x")
		r.Queue = true
		_, err := s.Acquire(t.Context(), r)
		require.ErrorIs(t, err, assert.AnError)
		l, err := s.Acquire(t.Context(), r)
		require.NoError(t, err)
		require.NoError(t, s.Release(t.Context(), l))
		require.NoError(t, s.Close())

		d.exec(t, late)
		require.Contains(t, d.row(t, "SELECT inbox FROM holdfast")[0], r.Owner)
		assert.Greater(t, acquire(t, open(t, d.after(0)), "x").Token, l.Token)
	})
}

func TestLocksWorkThroughAProxyThatDropsTheInsertID(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		s := intercepted{update: func(_ string, send func() (driver.Result, error)) (driver.Result, error) {
			result, err := send()
			if err != nil {
				return nil, err
			}
			n, err := result.RowsAffected()
			return driver.RowsAffected(n), err
		}}.open(t, d.dsn)
		l := shared(t, s)
		require.ErrorIs(t, refusal(t, s), guard.ErrHeld)
		l, err := s.Renew(t.Context(), l)
		require.NoError(t, err)
		require.NoError(t, s.Release(t.Context(), l))
		assert.Empty(t, list(t, s))
	})
}

// A note would carry the value a second time.
func TestTheLargestSavedValueFitsIntoAPacketOf256KiB(t *testing.T) {
	d := database{name: "d"}.createOn(t, mysqlserver.Use(t, mysqlserver.MariaDB, mysqlserver.NoSync, "--max-allowed-packet=256K"))
	s := open(t, d.dsn)
	l := acquire(t, s, "x")
	_, err := s.Save(t.Context(), l, guard.Saved{Value: strings.Repeat("1", 64<<10), Version: guard.Version{Token: l.Token}, Keep: time.Hour})
	require.NoError(t, err)
}

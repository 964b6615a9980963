package mysqlstore_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

func TestAReleaseLeavesANoteInAReservedRow(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		l := acquire(t, open(t, d.after(0)), "x")
		d.exec(t, "UPDATE holdfast SET reserved = 1893456001000000, priority = 127") // The sessions' clock stands still.
		require.NoError(t, open(t, d.after(0)+"&"+unusual[1:]).Release(t.Context(), l))
		assert.Equal(t, []string{" " + l.Owner + " "}, d.row(t, "SELECT departed FROM holdfast"))

		assert.Greater(t, acquire(t, open(t, d.after(time.Minute)), "x").Token, l.Token)
		assert.Equal(t, []string{""}, d.row(t, "SELECT departed FROM holdfast"))
	})
}

func TestAWriteKeepsANoteThatCameAfterItsRead(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		s := open(t, d.dsn)
		l := acquire(t, s, "x")
		d.exec(t, "UPDATE holdfast SET departed = 'early '")
		tx, err := d.admin.Begin()
		require.NoError(t, err)
		defer tx.Rollback()
		_, err = tx.Exec("UPDATE holdfast SET departed = CONCAT(departed, 'late ')")
		require.NoError(t, err)
		saved := make(chan error, 1)
		go func() {
			_, err := s.Save(t.Context(), l, guard.Saved{Value: "1", Version: guard.Version{Token: l.Token}, Keep: time.Hour})
			saved <- err
		}()
		const blocked = "SELECT 1 FROM information_schema.processlist WHERE db = DATABASE() AND info LIKE 'UPDATE holdfast SET version%'"
		require.Eventually(t, func() bool { return d.admin.QueryRow(blocked).Scan(new(int)) == nil }, time.Minute, time.Millisecond)
		require.NoError(t, tx.Commit())
		require.NoError(t, <-saved)
		assert.Equal(t, []string{"late "}, d.row(t, "SELECT departed FROM holdfast"))
	})
}

package mysqlstore_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

func list(t *testing.T, s guard.Inspector) (names []string) {
	t.Helper()
	require.NoError(t, s.List(t.Context(), func(h guard.State) bool { names = append(names, h.Name); return true }))
	return names
}

func numbered(prefix string, n int) (names []any) {
	for i := range n {
		names = append(names, fmt.Sprint(prefix, i))
	}
	return names
}

// count returns how far f raises the sum of the server's counters.
func (d database) count(t *testing.T, counters string, f func()) int {
	t.Helper()
	sum := func() (total int) {
		for name := range strings.FieldsSeq(counters) {
			n, err := strconv.Atoi(d.row(t, "SHOW GLOBAL STATUS LIKE '"+name+"'")[1])
			require.NoError(t, err)
			total += n
		}
		return total
	}
	before := sum()
	f()
	return sum() - before
}

// awaitRows waits for a sweep. Package cas tests in virtual time that Close does so too, for a second.
func (d database) awaitRows(t *testing.T, want int) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		var got int
		require.NoError(c, d.admin.QueryRow("SELECT COUNT(*) FROM holdfast").Scan(&got))
		assert.Equal(c, want, got)
	}, 20*time.Second, 10*time.Millisecond)
}

func TestNamesAreComparedByteForByte(t *testing.T) {
	t.Parallel()
	names := []string{
		"a", "A", "á", "a\u0301", "a ", "a  ", "a\x00", "ss", "ß", "🔒", "🔓", "0", "00",
		"O'Brien", `"a"`, "`a`", `a\`, `a\'`, "?", "%x", "_", strings.Repeat("n", 511), strings.Repeat("n", 512),
	}
	onBoth(t, func(t *testing.T, d database) {
		s, other := open(t, d.dsn), open(t, d.dsn+unusual)
		for _, name := range names {
			acquire(t, s, name)
			_, err := other.Acquire(t.Context(), request(name))
			require.ErrorIs(t, err, guard.ErrHeld, name)
		}
		assert.ElementsMatch(t, names, list(t, other))
		_, err := s.Acquire(t.Context(), request(strings.Repeat("n", 513)))
		require.ErrorIs(t, err, guard.ErrInvalid)
	})
}

func TestListsCrossPagesOfHeldFreeAndUnknownRows(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		s, held := open(t, d.dsn), numbered("held", 300)
		assert.Empty(t, list(t, s))
		d.create(t, append(numbered("free", 300), "x", "newer")...)
		d.create(t, held...)
		holdAndSave(t, s)
		d.exec(t, `UPDATE holdfast SET record = '{"format":1,"holders":[{"owner":"o","until":"2200-01-01T00:00:00Z"}]}' WHERE name LIKE 'held%'`)
		d.exec(t, `UPDATE holdfast SET record = '{"format":2}' WHERE name = 'newer'`)
		assert.ElementsMatch(t, append(held, "x", "newer"), list(t, s))
		var saved []string
		require.NoError(t, s.ListSaved(t.Context(), func(name string, _ guard.Saved) bool { saved = append(saved, name); return true }))
		assert.Equal(t, []string{"x"}, saved)
		_, err := s.Acquire(t.Context(), request("newer"))
		require.ErrorIs(t, err, guard.ErrUnsupported)
	})
}

func TestAFreeLockTakesThreeStatementsEvenOnANewName(t *testing.T) {
	onBoth(t, func(t *testing.T, d database) {
		s := open(t, d.dsn)
		d.create(t, "idle")
		acquire(t, s, "first") // The first new name starts a sweep.
		d.awaitRows(t, 1)
		for _, name := range []string{"x", "x", "y", "z"} {
			assert.Equal(t, 3, d.count(t, "Com_select Com_insert Com_insert_select Com_update Com_stmt_prepare Com_begin", func() {
				require.NoError(t, s.Release(t.Context(), acquire(t, s, name)))
			}), name)
		}
	})
}

func TestProcessesThatTakeOneLockSweepOnlyIdleRows(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		d.create(t, append(numbered("idle", 100), "held", "saved", "recent")...)
		old, r := open(t, d.after(0)), request("held")
		r.TTL = 48 * time.Hour
		_, err := old.Acquire(t.Context(), r)
		require.NoError(t, err)
		l := acquire(t, old, "saved")
		_, err = old.Save(t.Context(), l, guard.Saved{Value: "1", Version: guard.Version{Token: l.Token}, Keep: r.TTL})
		require.NoError(t, err)
		recent := open(t, d.after(23*time.Hour+30*time.Minute))
		require.NoError(t, recent.Release(t.Context(), acquire(t, recent, "recent")))

		for i, idle := range []int{100 - 64, 0} {
			s := open(t, d.after(24*time.Hour+29*time.Minute))
			acquire(t, s, fmt.Sprint(i))
			d.awaitRows(t, idle+4+i)
		}
		assert.Equal(t, "0,1,held,recent,saved", d.row(t, "SELECT GROUP_CONCAT(name ORDER BY name) FROM holdfast")[0])
	})
}

// A scan would lock every row of the table.
func TestTheSweepUsesTheIndex(t *testing.T) {
	onBoth(t, func(t *testing.T, d database) {
		const rows = 10_000
		d.create(t, numbered("", rows)...)
		for _, idle := range []string{"%", "999%"} {
			d.exec(t, "UPDATE holdfast SET discard = IF(name LIKE ?, 0, 1 << 62)", idle)
			d.exec(t, "ANALYZE TABLE holdfast")
			before := d.row(t, "SELECT COUNT(*) FROM holdfast WHERE discard = 0")
			read := d.count(t, "Handler_read_next Handler_read_rnd_next", func() { require.NoError(t, open(t, d.dsn+unusual).Check(t.Context())) })
			assert.Less(t, read, rows/2, idle) // Reading counters and settings counts too.
			assert.NotEqual(t, before, d.row(t, "SELECT COUNT(*) FROM holdfast WHERE discard = 0"))
		}
	})
}

// A delayed write would hit the new row if it could have the version of the old one.
func TestVersionsDoNotRepeatAfterASweep(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		r, versions := request("x"), map[string]bool{}
		for i := range 3 {
			_, err := open(t, d.after(0)).Acquire(t.Context(), r)
			require.NoError(t, err)
			versions[d.row(t, "SELECT version FROM holdfast WHERE name = 'x'")[0]] = true
			acquire(t, open(t, d.after(3*time.Hour)), fmt.Sprint(i))
			d.awaitRows(t, i+1)
		}
		assert.Len(t, versions, 3)
	})
}

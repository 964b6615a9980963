package mysqlstore_test

import (
	"database/sql/driver"
	"encoding/base64"
	"encoding/hex"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// awkward has what a statement would have to escape.
const awkward = "the 'login' \"token\" \\ ? \x00 \xbf' é"

// saveAndCache stores a value beside the name "x" and as its cached result, and checks that both are returned unchanged.
func saveAndCache(t *testing.T, s guard.Store, l guard.Lease, value string) {
	t.Helper()
	saver, _ := guard.As[guard.Saver](s)
	_, err := saver.Save(t.Context(), l, guard.Saved{Value: value, Version: guard.Version{Token: l.Token}, Keep: time.Hour})
	require.NoError(t, err)
	l.Rest, l.Value = time.Hour, value
	require.NoError(t, s.Release(t.Context(), l))

	saved, err := saver.Load(t.Context(), l)
	require.NoError(t, err)
	assert.Equal(t, value, saved.Value)
	var held *guard.HeldError
	require.ErrorAs(t, refusal(t, s), &held)
	assert.Equal(t, value, held.Value)
}

// Each write loses its race, so the value reaches the row by a note in the inbox.
func TestAWrapperAroundTheDriverSeesNoValueInARecordOrANote(t *testing.T) {
	t.Parallel()
	inStatement := hex.EncodeToString([]byte(base64.StdEncoding.EncodeToString([]byte(awkward))))
	onBoth(t, func(t *testing.T, d database) {
		const utf16, interpolated = "?character_set_connection=utf16", "interpolateParams=true"
		for _, session := range append(d.sessions(), utf16, "?"+interpolated, unusual+"&"+interpolated, utf16+"&"+interpolated) {
			d.exec(t, "DELETE FROM holdfast")
			winner := open(t, d.dsn)
			l := acquire(t, winner, "x")
			var arguments []int
			loser := intercepted{update: func(statement string, send func() (driver.Result, error)) (driver.Result, error) {
				assert.NotContains(t, statement, inStatement)
				arguments = append(arguments, strings.Count(statement, "?"))
				_, _ = winner.Renew(t.Context(), l) // It applies the notes, so it fails after that of the release.
				return send()
			}}.open(t, d.dsn+session)
			saveAndCache(t, loser, l, awkward)
			assert.Contains(t, arguments, 2, "a record and a note, with %q", session)
		}
	})
}

func TestOnlyValuesBehindAWrapperThatDoesNotInterpolateCostARoundTrip(t *testing.T) {
	onBoth(t, func(t *testing.T, d database) {
		wrapped := before(func() {})
		for name, c := range map[string]struct {
			store    guard.Store
			prepared int
		}{
			"plain":                    {open(t, d.dsn), 0},
			"wrapped":                  {wrapped.open(t, d.dsn), 2},
			"wrapped and interpolated": {wrapped.open(t, d.dsn+"?interpolateParams=true"), 0},
		} {
			d.exec(t, "DELETE FROM holdfast")
			assert.Equal(t, c.prepared, d.count(t, "Com_stmt_prepare", func() {
				require.NoError(t, c.store.Release(t.Context(), acquire(t, c.store, "x")))
				saveAndCache(t, c.store, acquire(t, c.store, "x"), strings.Repeat("1", 64<<10))
			}), name)
		}
	})
}

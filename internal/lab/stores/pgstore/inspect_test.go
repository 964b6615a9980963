package pgstore_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

func TestListFindsEveryTakenName(t *testing.T) {
	dsn := start(t)
	s := newStore(t, "pgx", dsn)
	_, err := open(t, dsn).Exec("INSERT INTO holdfast (name, expires) SELECT 'free' || i, holdfast_now() FROM generate_series(1, 1000) i")
	require.NoError(t, err)
	want := map[string]bool{}
	for i := range 300 {
		r := request(fmt.Sprint("é", i))
		_, err := s.Acquire(t.Context(), r)
		require.NoError(t, err)
		want[r.Name] = true
	}
	got := map[string]bool{}
	require.NoError(t, s.List(t.Context(), func(st guard.State) bool { got[st.Name] = true; return true }))
	assert.Equal(t, want, got)
	calls := 0
	require.NoError(t, s.List(t.Context(), func(guard.State) bool { calls++; return false }))
	assert.Equal(t, 1, calls)
}

func TestTheCommandThatTakesALockAway(t *testing.T) {
	dsn := start(t)
	s, db := newStore(t, "pgx", dsn), open(t, dsn)
	held, err := s.Acquire(t.Context(), request(`it's \n`))
	require.NoError(t, err)
	for _, want := range []struct {
		token  fence.Token
		broken bool
	}{{held.Token - 1, false}, {held.Token, true}, {held.Token, false}} {
		var said string
		require.NoError(t, db.QueryRow(s.BreakCommand(held.Name, want.token)).Scan(&said))
		assert.Equal(t, want.broken, said == "broken", said)
	}
	_, err = s.Renew(t.Context(), held)
	require.ErrorIs(t, err, guard.ErrLost)
}

package compat_test

import (
	"context"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/lab/compat/protocol"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

func TestPostgresPermitsExcludeAReleaseThatHasNone(t *testing.T) {
	tier.ReleaseOnly(t, needsOldRelease)
	const release version = "a32893e"
	p := startPair(t, startPostgres(t, release), release, current)
	old, next := p.a, p.b

	store := sqltest.PostgresStore(t, p.store.address)
	locks, err := guard.New(store, guard.Shared())
	require.NoError(t, err)
	err = guard.Do(t.Context(), locks.Name("early"), func(context.Context) error { return nil })
	require.ErrorIs(t, err, guard.ErrUnsupported)
	require.ErrorContains(t, err, "migration")
	require.NoError(t, store.Check(t.Context()), "exclusive locks work before the migration")

	next.call(migrate)
	permit, tryPermit := protocol.Request{Op: protocol.Do, AtMost: 2}, protocol.Request{Op: protocol.Try, AtMost: 2}
	var token int64
	for _, migrates := range []*replica{next, old, old, next} {
		first, second := next.enter(permit), next.enter(permit)
		migrates.call(migrate)
		require.False(t, next.call(tryPermit).Entered, "three holders of two permits")
		require.False(t, old.call(try).Entered, "a writer beside readers")
		assert.Equal(t, []string{next.label}, old.call(inspect).Holders)

		waiter := next.start(permit)
		old.awaitQueued(next)
		p.leave(second)
		third := p.next(waiter)
		require.True(t, third.Entered)

		waiter = old.start(do)
		next.awaitQueued(old)
		p.leave(third)
		assert.Equal(t, []string{next.label}, old.call(inspect).Holders)
		p.leave(first)
		writer := p.next(waiter)
		require.Greater(t, writer.Token, token)
		token = writer.Token
		require.False(t, next.call(protocol.Request{Op: protocol.Try, Shared: true}).Entered, "a reader beside a writer")
		p.leave(writer)
	}
}

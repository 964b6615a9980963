package pgstore_test

import (
	"context"
	"database/sql/driver"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/pgstore"
)

// besidePool returns a program's pool of 8 connections, and a store that has opened as many.
func besidePool(t *testing.T, connector func(*pgxpool.Pool) driver.Connector) *pgxpool.Pool {
	t.Helper()
	dsn := start(t)
	pool, err := pgxpool.New(t.Context(), dsn+"&pool_max_conns=8")
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	s, err := pgstore.OpenConnector(connector(pool))
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	connectAll(t, dsn, s)
	return pool
}

// The comment of OpenConnector warns of this.
func TestAnIdleStoreStarvesThePoolWhoseConnectorItUses(t *testing.T) {
	pool := besidePool(t, func(pool *pgxpool.Pool) driver.Connector { return stdlib.GetPoolConnector(pool) })
	assert.EqualValues(t, 8, pool.Stat().AcquiredConns())
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	require.ErrorIs(t, pool.Ping(ctx), context.DeadlineExceeded)
}

func TestAStoreWithThePoolsSettingsLeavesThePoolAlone(t *testing.T) {
	pool := besidePool(t, func(pool *pgxpool.Pool) driver.Connector { return stdlib.GetConnector(*pool.Config().ConnConfig) })
	assert.Zero(t, pool.Stat().AcquiredConns())
	require.NoError(t, pool.Ping(t.Context()))
}

//go:build unix

package timing_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/command/clitest"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
)

func TestRoundTripsOfAListOfTenThousandLocks(t *testing.T) {
	t.Run("Redis", func(t *testing.T) {
		server := redistest.Start(t)
		store, err := redisstore.New(server.Client(t))
		require.NoError(t, err)
		checkRoundTripsOfAList(t, store, server.Addr(), "redis://%s")
	})
	t.Run("PostgreSQL", func(t *testing.T) {
		server := proc.Use(t, postgres.Spec(postgres.NoSync))
		sqltest.Open(t, "pgx", postgres.DSN(server), pgstore.Schema())
		checkRoundTripsOfAList(t, sqltest.PostgresStore(t, postgres.DSN(server)), server.Addr(), "postgres://postgres@%s/postgres?sslmode=disable")
	})
}

// checkRoundTripsOfAList fills store, whose server is at addr. url has %s in place of an address.
func checkRoundTripsOfAList(t *testing.T, store guard.Store, addr, url string) {
	const locks = 10_000
	for i := range locks {
		_, err := store.Acquire(t.Context(), guard.Request{Name: fmt.Sprint("order/", i), Owner: fmt.Sprintf("%022d", i), TTL: time.Hour})
		require.NoError(t, err)
	}
	meter := link.StartMeter(t, addr, 20*time.Millisecond)
	trips := meter.RoundTrips(func() {
		out, err := clitest.Command("ls", "--json", "--store", fmt.Sprintf(url, meter.Addr())).Output()
		require.NoError(t, err)
		assert.Equal(t, locks, bytes.Count(out, []byte("\n")))
	})
	t.Logf("%d round trips", trips)
	assert.LessOrEqual(t, trips, 250)
}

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
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/command/clitest"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func TestRoundTripsOfAListOfTenThousandLocks(t *testing.T) {
	const locks = 10_000
	server := redistest.Start(t)
	store, err := redisstore.New(server.Client(t))
	require.NoError(t, err)
	for i := range locks {
		_, err := store.Acquire(t.Context(), guard.Request{Name: fmt.Sprint("order/", i), Owner: fmt.Sprintf("%022d", i), TTL: time.Hour})
		require.NoError(t, err)
	}
	meter := link.StartMeter(t, server.Addr(), 20*time.Millisecond)
	trips := meter.RoundTrips(func() {
		out, err := clitest.Command("ls", "--json", "--store", "redis://"+meter.Addr()).Output()
		require.NoError(t, err)
		assert.Equal(t, locks, bytes.Count(out, []byte("\n")))
	})
	t.Logf("%d round trips", trips)
	assert.LessOrEqual(t, trips, 250)
}

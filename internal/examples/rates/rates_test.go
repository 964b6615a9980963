package rates_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/examples/rates"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func TestAThousandCallersShareOneFetch(t *testing.T) {
	server := redistest.Start(t)
	var fetches atomic.Int32
	var asking, all sync.WaitGroup
	asking.Add(1000)
	for range 10 { // processes
		store, err := redisstore.New(server.Client(t))
		require.NoError(t, err)
		locks, err := guard.New(store)
		require.NoError(t, err)
		for range 100 {
			all.Go(func() {
				asking.Done()
				got, err := rates.Today(t.Context(), locks, func(context.Context) (rates.Rates, error) {
					asking.Wait() // all want it before it is there
					fetches.Add(1)
					return rates.Rates{"USD": 1.25}, nil
				})
				assert.NoError(t, err)
				assert.Equal(t, rates.Rates{"USD": 1.25}, got)
			})
		}
	}
	all.Wait()
	assert.Equal(t, int32(1), fetches.Load())
}

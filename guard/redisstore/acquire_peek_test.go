package redisstore_test

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// usualScriptCalls returns the fewest script calls that f needs for a new name. A stall of the machine makes the store
// repeat a request, and the first call loads its script.
func usualScriptCalls(t *testing.T, proxy *redistest.Proxy, f func(name string)) int64 {
	t.Helper()
	counts := make([]int64, 6)
	for i := range counts {
		proxy.ResetCommands()
		f(redistest.Unique(t) + strconv.Itoa(i))
		counts[i] = proxy.Commands()["evalsha"] + proxy.Commands()["eval"]
	}
	return slices.Min(counts)
}

func TestRememberTakesOneRequestForAHitAndTwoForAMiss(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	proxy := redistest.NewProxy(t, server.Addr())
	counted, other := guardOn(t, newStore(t, proxy.Client(t))), guardOn(t, newStore(t, server.Client(t)))
	remember := func(n guard.Name, result int) int {
		got, err := guard.Remember(t.Context(), n, time.Hour, func(context.Context) (int, error) { return result, nil })
		require.NoError(t, err)
		return got
	}
	assert.EqualValues(t, 2, usualScriptCalls(t, proxy, func(name string) { remember(counted.Name(name), 1) }))
	assert.EqualValues(t, 1, usualScriptCalls(t, proxy, func(name string) {
		remember(other.Name(name), 1)
		assert.Equal(t, 1, remember(counted.Name(name), 2))
	}))
}

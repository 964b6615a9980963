package redisstore_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func TestASentinelClientSharesScriptCallsByDefault(t *testing.T) {
	t.Parallel()
	w := redistest.Sentinel(t, 1, 60_000)
	load(t, w.Servers[0].Client(t))
	store := newStore(t, w.Client(t))
	together(t, store, 5, func(i int) {
		_, err := store.Acquire(t.Context(), request(fmt.Sprint("n", i)))
		assert.NoError(t, err)
	})
	assert.EqualValues(t, 1, w.Servers[0].CommandStats()["evalsha"])
}

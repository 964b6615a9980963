package lane

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// A service may create a store on a client that is already in use. Before go-redis 9.22, adding
// a hook to such a client is a data race, which this test shows under the race detector.
func TestShortcutCanBeAddedToAClientInUse(t *testing.T) {
	rdb := redistest.Start(t).Client(t)
	var users sync.WaitGroup
	users.Go(func() { assert.NoError(t, rdb.Ping(t.Context()).Err()) })
	quick := quickClient(rdb)
	users.Wait()
	assert.NoError(t, quick.Ping(t.Context()).Err())
}

//go:build unix

package lockpage_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

func TestAFrozenRedisDoesNotAnswer(t *testing.T) {
	server := redistest.Start(t)
	store, err := redisstore.New(server.Client(t))
	require.NoError(t, err)
	page := lockpage.New(lockpage.Store(store))
	shows := func(want string) {
		t.Helper()
		require.Eventually(t, func() bool {
			got, _ := headlineOf(page, "")
			return got == want
		}, time.Minute, 50*time.Millisecond, want)
	}
	shows("No lock yet")
	server.Freeze()
	shows("The lock store does not answer")
	assert.Regexp(t, `Lock store does not answer, since .*\d\d:\d\d`, ask(page, "").Body.String())
	assert.Contains(t, read(t, page, "name=a"), "Not known: the lock store does not answer")
	server.Thaw()
	shows("No lock yet")
}

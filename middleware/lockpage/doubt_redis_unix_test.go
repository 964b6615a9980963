//go:build unix

package lockpage_test

import (
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/internal/optional"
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

func TestAnEmptyQueueIsNoAllClearWhereWaitersPoll(t *testing.T) {
	servers := redistest.Nodes(t, 3)
	open := func(server int, channels string) guard.Store {
		user := "user" + channels
		require.NoError(t, servers[server].Client(t).Do(t.Context(), "ACL", "SETUSER", user, "on", ">secret", "~*", "+@all", channels).Err())
		store, err := redisstore.New(servers[server].Client(t, func(o *redis.Options) { o.Username, o.Password = user, "secret" }))
		require.NoError(t, err)
		return store
	}
	quorum := func(nodes ...guard.Store) guard.Store {
		store, err := redlock.New(nodes, redlock.NodeLimit(5*time.Second))
		require.NoError(t, err)
		return store
	}
	const allowed, denied = "allchannels", "resetchannels"
	for name, tc := range map[string]struct {
		store guard.Store
		polls bool
	}{
		"Redis with channels":                  {open(0, allowed), false},
		"Redis without":                        {open(0, denied), true},
		"a majority has channels":              {quorum(open(0, allowed), open(1, allowed), open(2, denied)), false},
		"a minority has channels":              {quorum(open(0, allowed), open(1, denied), open(2, denied)), true},
		"a node of the Redlock is not a Redis": {quorum(open(0, allowed), open(1, allowed), memstore.New()), true},
	} {
		poller, ok := guard.As[optional.Poller](tc.store)
		require.True(t, ok, name)
		assert.Equal(t, tc.polls, poller.Polls(t.Context()), name)
	}
	page := lockpage.New(lockpage.Store(open(0, denied)))
	require.Eventually(t, func() bool {
		return strings.Contains(ask(page, "").Body.String(), "not known: on this store waiters poll instead of queuing")
	}, 2*time.Minute, 50*time.Millisecond)
}

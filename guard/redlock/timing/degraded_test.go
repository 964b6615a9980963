package timing_test

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
)

// A server that does not say how long it has been up could let two hold a name after its
// next restart. It grants nothing, and the error tells what is missing.
func TestWithoutINFOThereIsNoGrantUnderGrace(t *testing.T) {
	ns := start(t, 3)
	var stores []guard.Store
	for i, s := range ns {
		rdb := s.Client(t)
		if i > 0 {
			require.NoError(t, rdb.Do(t.Context(), "ACL", "SETUSER", "app", "on", ">pw", "~*", "&*", "+@all", "-info").Err())
			rdb = s.Client(t, func(o *redis.Options) { o.Username, o.Password = "app", "pw" })
		}
		store, err := redisstore.New(rdb, redisstore.MaxTTL(ttl))
		require.NoError(t, err)
		stores = append(stores, store)
	}
	q, err := redlock.New(stores)
	require.NoError(t, err)
	_, err = q.Acquire(t.Context(), request(newOwner()))
	require.ErrorIs(t, err, guard.ErrUnavailable)
	assert.ErrorContains(t, err, "INFO")
}

// The last save is a cheap proof of how long a server has been up, if it is long
// ago. If it is not, INFO tells.
func TestASaveDoesNotStartTheGraceAgain(t *testing.T) {
	t.Parallel()
	ns := start(t, 3)
	ns.inService(t)
	p := ns.process(t, nil)
	lock := func() (infos int64) {
		ns[0].ResetStats()
		l := acquire(t, p, request(newOwner()))
		require.NoError(t, p.Release(t.Context(), l))
		eventually(t, "asked", func() bool { return ns[0].CommandStats()["lastsave"] > 0 })
		return ns[0].CommandStats()["info"]
	}
	lock()                  // A store reads INFO after its first answer.
	time.Sleep(time.Second) // the last save is in whole seconds, too
	assert.Zero(t, lock())
	for _, n := range ns {
		require.NoError(t, n.rdb.Save(t.Context()).Err())
	}
	assert.EqualValues(t, 1, lock())
}

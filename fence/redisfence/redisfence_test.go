package redisfence_test

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/fence/redisfence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func under(t *testing.T, name string, token fence.Token, owner string) context.Context {
	return fence.NewContext(t.Context(), fence.Grant{Name: name, Token: token, Owner: owner}, nil)
}

var incr = redisfence.NewScript(`return redis.call('INCR', KEYS[1])`)

func TestScriptRunsForTheLatestHolderOnly(t *testing.T) {
	rdb := redistest.Shared(t).Client(t)
	key := redistest.Unique(t)
	runs := int64(0)
	for _, step := range []struct {
		token fence.Token
		owner string
		seen  fence.Token // 0 if it runs
	}{
		{33, "a", 0}, {33, "a", 0}, {34, "b", 0}, {33, "a", 34}, {34, "c", 34}, {34, "b", 0},
		{1<<53 - 2, "d", 0}, {1<<53 - 1, "d", 0}, {1<<53 - 2, "d", 1<<53 - 1}, {100, "b", 1<<53 - 1},
	} {
		var told *fence.StaleError
		grant := fence.Grant{Name: "n", Token: step.token, Owner: step.owner}
		ctx := fence.NewContext(t.Context(), grant, func(e *fence.StaleError) { told = e })
		got, err := incr.Run(ctx, rdb, key+"/marks", []string{key}).Int64()
		if step.seen == 0 {
			runs++
			require.NoError(t, err, step)
			assert.Equal(t, runs, got)
			assert.Nil(t, told)
			continue
		}
		var stale *fence.StaleError
		require.ErrorAs(t, err, &stale, step)
		assert.Equal(t, fence.StaleError{Name: "n", Presented: step.token, Seen: step.seen}, *stale)
		assert.Equal(t, stale, told)
	}
	require.NoError(t, incr.Run(under(t, "other", 1, "a"), rdb, key+"/marks", []string{key}).Err(), "another lock, another mark")
	require.ErrorIs(t, incr.Run(t.Context(), rdb, key+"/marks", []string{key}).Err(), fence.ErrMissing)
	assert.Equal(t, runs+1, rdb.IncrBy(t.Context(), key, 0).Val())
	for _, mark := range rdb.HGetAll(t.Context(), key+"/marks").Val() {
		assert.Regexp(t, `^[0-9]+ ~[\w-]{22}$`, mark, "the owner is a secret")
	}
}

// Whoever has lost one of several locks is refused, and raises no mark.
func TestScriptRunsForTheHolderOfSeveralLocks(t *testing.T) {
	rdb := redistest.Shared(t).Client(t)
	key := redistest.Unique(t)
	run := func(ctx context.Context) error { return incr.Run(ctx, rdb, key+"/marks", []string{key}).Err() }
	both := func(a, b fence.Token) context.Context {
		ctx := fence.NewContext(under(t, "a", a, "x"), fence.Grant{Name: "b", Token: b, Owner: "x"}, nil)
		return fence.By(ctx, "a", "b")
	}
	require.NoError(t, run(both(33, 5)))
	require.NoError(t, run(both(33, 5)))
	require.NoError(t, run(under(t, "b", 6, "y")))
	var stale *fence.StaleError
	require.ErrorAs(t, run(both(34, 5)), &stale)
	assert.Equal(t, fence.StaleError{Name: "b", Presented: 5, Seen: 6}, *stale)
	require.NoError(t, run(under(t, "a", 33, "x")))
	require.NoError(t, run(under(t, "a", 35, "y")))
	require.ErrorAs(t, run(both(34, 7)), &stale)
	assert.Equal(t, fence.StaleError{Name: "a", Presented: 34, Seen: 35}, *stale)
	require.NoError(t, run(under(t, "b", 6, "y")))
	assert.Equal(t, "6", rdb.Get(t.Context(), key).Val())
}

func TestScriptGetsItsKeysAndArgumentsAndAnswersForItself(t *testing.T) {
	rdb := redistest.Shared(t).Client(t)
	ctx, marks := under(t, "n", 33, "a"), redistest.Unique(t)
	show := redisfence.NewScript("local name, token = 'mine', 1 -- no names of ours are in the way\nreturn {#KEYS, #ARGV, KEYS[1] or '', ARGV[1] or ''}")
	got, err := show.Run(ctx, rdb, marks, nil).Slice()
	require.NoError(t, err)
	assert.Equal(t, []any{int64(0), int64(0), "", ""}, got)
	keys, args := make([]string, 1, 9), make([]any, 2, 9)
	keys[0], args[0], args[1] = "k", 7, "b"
	got, err = show.Run(ctx, rdb, marks, keys, args...).Slice()
	require.NoError(t, err)
	assert.Equal(t, []any{int64(1), int64(2), "k", "7"}, got)
	assert.Nil(t, args[:3][2], "the caller's slices are left alone")

	err = redisfence.NewScript("return redis.error_reply('SHORT of stock')").Run(ctx, rdb, marks, nil).Err()
	assert.EqualError(t, err, "SHORT of stock")
	err = redisfence.NewScript("return redis.call('HGET', KEYS[1], 'none')").Run(ctx, rdb, marks, []string{marks}).Err()
	assert.EqualError(t, err, "redis: nil")
}

// Holder 33 reads, pauses until its lease is over and holder 34 has been there, and
// writes what follows from its old read.
func TestLateWriteIsRefusedOnACluster(t *testing.T) {
	rdb := redistest.Cluster(t).Client(t)
	get := redisfence.NewScript(`return redis.call('GET', KEYS[1])`)
	set := redisfence.NewScript(`return redis.call('SET', KEYS[1], ARGV[1])`)
	for n := range 5 { // in several slots
		key := fmt.Sprintf("stock:{%d}", n)
		marks := fmt.Sprintf("marks:{%d}", n)
		late, next := under(t, key, 33, "a"), under(t, key, 34, "b")
		require.NoError(t, rdb.Set(t.Context(), key, 10, 0).Err())
		seen, err := get.Run(late, rdb, marks, []string{key}).Int()
		require.NoError(t, err)
		require.NoError(t, set.Run(next, rdb, marks, []string{key}, 8).Err())
		require.ErrorIs(t, set.Run(late, rdb, marks, []string{key}, seen-1).Err(), fence.ErrStale)
		assert.Equal(t, "8", rdb.Get(t.Context(), key).Val())
	}
}

// go-redis sends most commands again by itself, and the holder's second copy would be let in.
func TestAScriptWhoseAnswerIsLostRunsOnce(t *testing.T) {
	s := redistest.Start(t)
	direct := s.Client(t)
	p := redistest.NewProxy(t, s.Addr())
	rdb := p.Client(t, func(o *redis.Options) { o.ReadTimeout = time.Second })
	ctx := under(t, "n", 33, "a")
	require.NoError(t, incr.Run(ctx, direct, "marks", []string{"k"}).Err()) // Redis knows the script
	p.Swallow(redistest.Match{Command: "EVALSHA"})
	require.Error(t, incr.Run(ctx, rdb, "marks", []string{"k"}).Err())
	assert.Equal(t, "2", direct.Get(t.Context(), "k").Val())
}

// Lua cannot unpack the marks of 4,000 names into one command.
func TestScriptRaisesTheMarksOfTenThousandNames(t *testing.T) {
	rdb, key := redistest.Shared(t).Client(t, redistest.Unhurried), redistest.Unique(t)
	locks, err := guard.New(memstore.New(), guard.TTL(time.Hour))
	require.NoError(t, err)
	names := make([]guard.Name, 10_000)
	for i := range names {
		names[i] = locks.Name(strconv.Itoa(i))
	}
	require.NoError(t, guard.All(t.Context(), names, func(ctx context.Context) error {
		return incr.Run(ctx, rdb, key+"/marks", []string{key}).Err()
	}))
	assert.EqualValues(t, len(names), rdb.HLen(t.Context(), key+"/marks").Val())
}

func TestScriptDoesNotRunForAStaleHolderOfAnOuterLock(t *testing.T) {
	rdb, key := redistest.Shared(t).Client(t), redistest.Unique(t)
	run := func(ctx context.Context) error { return incr.Run(ctx, rdb, key+"/marks", []string{key}).Err() }
	nested := fence.NewContext(under(t, "order", 33, "a"), fence.Grant{Name: "customer", Token: 5, Owner: "a"}, nil)
	require.NoError(t, run(nested))
	require.NoError(t, run(under(t, "order", 34, "b")))

	var stale *fence.StaleError
	require.ErrorAs(t, run(nested), &stale)
	assert.Equal(t, fence.StaleError{Name: "order", Presented: 33, Seen: 34}, *stale)
	assert.Equal(t, "2", rdb.Get(t.Context(), key).Val())
	require.NoError(t, run(fence.By(nested, "customer")))
}

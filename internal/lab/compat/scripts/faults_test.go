package scripts_test

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// requestsAndFaults adds what other programs, operators and failures do to a server.
var requestsAndFaults = slices.Concat(requests, []move{
	{3, (*game).evictKey},
	{3, (*game).plantForeignKey},
	{1, (*game).setClockBack},
	{1, (*game).removeQueueMarker},
	{1, (*game).takeSnapshot},
	{3, (*game).denyCommand},
	{1, (*game).fillMemory},
	{1, (*game).demote},
})

func (g *game) playRequests(n int) {
	for range n {
		g.play(requests)
	}
}

func (g *game) anyKey() string {
	keys := lockKeys(lockName, g.anyClient().owner)
	return pick(g, keys[0], keys[0], keys[1], pick(g, append(keys, savedKeys()[1])...))
}

func (g *game) evictKey() { g.everywhere("DEL", g.anyKey()) }

// plantForeignKey replaces one of the lock's keys with another program's for a few requests.
func (g *game) plantForeignKey() {
	key := g.anyKey()
	g.everywhere("DEL", key)
	values := []string{
		"", "foreign", "1", "1|2", "-short|1||", "-" + ownerNumber(0) + "long|1||", "-" + ownerNumber(0) + "|text", strings.Repeat("long", 300),
	}
	g.everywhere(pick(g,
		[]any{"SET", key, pick(g, values...)},
		[]any{"SET", key, pick(g, values...), "PX", 1000},
		[]any{"HSET", key, "field", "value"},
		[]any{"ZADD", key, 1, pick(g, "member", "short|", ownerNumber(0)+"long|")},
	)...)
	g.playRequests(4)
	g.everywhere("DEL", key)
}

func (g *game) setClockBack() {
	g.setClock(g.now.Add(-pick(g, time.Millisecond, 100*time.Millisecond, 2500*time.Millisecond, time.Minute)))
}

// removeQueueMarker does what a release without a Redlock's queue does to that queue.
func (g *game) removeQueueMarker() { g.everywhere("ZREM", lockKeys(lockName, "")[2], "!") }

// takeSnapshot moves LASTSAVE, which then no longer shows that the grace is over.
func (g *game) takeSnapshot() { g.configure("SAVE") }

func (g *game) denyCommand() {
	commands := pick(g,
		[]any{"-publish"}, []any{"-publish"}, []any{"-info"}, []any{"-lastsave"}, []any{"-info", "-lastsave"},
		[]any{"-" + pick(g, "set", "del", "pexpire", "zadd", "zrem", "hset", "hdel", "hget", "zscore", "unlink")},
	)
	g.configure(append([]any{"ACL", "SETUSER", "default"}, commands...)...)
	g.playRequests(10)
	g.configure("ACL", "SETUSER", "default", "+@all")
}

func (g *game) fillMemory() {
	g.configure("CONFIG", "SET", "maxmemory", 1)
	g.playRequests(10)
	g.configure("CONFIG", "SET", "maxmemory", 0)
}

// demote makes the server read-only. As a replica of itself, it keeps its data.
func (g *game) demote() {
	g.configure("REPLICAOF", "127.0.0.1", g.server.Port())
	g.playRequests(15)
	g.configure("REPLICAOF", "NO", "ONE")
	g.everywhere("PING") // A replica does not delete expired keys.
}

// addWaiters appends n waiters to the queue, which count as alive for that long.
func (g *game) addWaiters(n int, alive time.Duration) {
	keys := lockKeys(lockName, "")
	queue, waiters := []any{"ZADD", keys[2]}, []any{"HSET", keys[3]}
	for i := range n {
		owner := g.newClient().owner
		queue = append(queue, g.now.UnixMicro()-int64(n-i), owner)
		waiters = append(waiters, owner, fmt.Sprintf("%d|0|crowd||", g.now.Add(alive).UnixMilli()))
	}
	g.everywhere(queue...)
	g.everywhere(waiters...)
	g.everywhere("SET", keys[1], fmt.Sprintf("0|%d", g.now.Add(time.Minute).UnixMilli()), "PX", 60_000)
}

// addSharedHolders adds n shared holders whose leases last that long, and returns the owner of the last.
func (g *game) addSharedHolders(n int, left time.Duration) (last string) {
	holders := []any{"ZADD", leaseKey(lockName)}
	for range n {
		last = g.newClient().owner
		holders = append(holders, g.now.Add(left).UnixMilli(), last+"||")
	}
	g.everywhere(holders...)
	return last
}

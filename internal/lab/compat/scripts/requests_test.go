package scripts_test

import (
	"fmt"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// requests are the moves of clients on a healthy server.
var requests = []move{
	{30, (*game).acquireOrQueue},
	{8, (*game).acquire},
	{14, (*game).releaseAndNotify},
	{4, (*game).release},
	{8, (*game).renew},
	{3, (*game).breakLease},
	{4, (*game).inspect},
	{1, (*game).setToken},
	{4, (*game).save},
	{2, (*game).load},
	{1, (*game).raiseFence},
	{5, (*game).replaceClient},
	{14, (*game).passTime},
	{3, (*game).awaitSharedExpiry},
}

const hourUs = int64(time.Hour / time.Microsecond)

// names returns the names for one call of a script that takes several.
func (g *game) names() []string {
	if g.oneIn(4) {
		return []string{pick(g, "b", lockName), lockName, pick(g, "b", "c")}[:2+g.random.IntN(2)]
	}
	return []string{lockName}
}

// floor returns the argument for the lowest token that a client accepts. It is usually empty.
func (g *game) floor() any {
	if !g.oneIn(8) {
		return ""
	}
	return g.now.UnixMicro() + pick(g, -1, 0, 1, 5000, 5_000_000, hourUs, hourUs+1, hourUs+1)
}

// grace returns the argument for the restart grace. It is usually empty.
func (g *game) grace() any {
	if !g.oneIn(4) {
		return ""
	}
	uptime := g.now.Unix() - g.started.Unix()
	return pick(g, 1, 1, uptime-1, uptime, uptime+1, uptime+60)
}

func (g *game) acquire() {
	var keys []string
	var args []any
	var asking []*client
	withOptions := g.oneIn(2)
	for _, name := range g.names() {
		c := g.anyClient()
		asking = append(asking, c)
		keys = append(keys, lockKeys(name, "")[:2]...)
		args = append(args, "-"+c.owner+"|", c.ttlMs, c.traceAndLabel)
		if withOptions {
			args = append(args, g.floor(), g.grace())
		}
	}
	for i, line := range strings.Split(g.run(acquire, keys, args...), "\n") {
		g.hear(asking[i], line)
	}
}

func (g *game) acquireOrQueue() {
	c := g.anyClient()
	ticket, channel := c.ticket, c.channel
	switch {
	case g.redlock && g.oneIn(12):
		ticket, channel = pick(g, "poll", "repair", "repair", ""), ""
	case g.redlock && channel == "":
		ticket = ""
	case g.oneIn(10):
		ticket = ""
	case !g.redlock && g.oneIn(10): // The waiter has lost its subscription.
		channel = ""
	}
	ttlMs := pick(g, c.ttlMs, c.ttlMs, c.ttlMs, 150)
	g.hear(c, g.run(acquireOrQueue, lockKeys(lockName, c.owner), c.owner, c.traceAndLabel, ttlMs, c.permits, channel, ticket, g.floor(), g.grace()))
}

// likelyHolder returns a holder half of the time, if there is one, and otherwise any client.
func (g *game) likelyHolder() *client {
	if g.oneIn(2) {
		holders := g.lease()
		for _, shared := range g.sharedHolders() {
			holders += shared.Member.(string)
		}
		for _, c := range g.clients {
			if strings.Contains(holders, c.owner) {
				return c
			}
		}
	}
	return g.anyClient()
}

// lease returns the value of the lease if that is a string.
func (g *game) lease() string { return g.released.rdb.Get(g.t.Context(), leaseKey(lockName)).Val() }

func (g *game) sharedHolders() []redis.Z {
	return g.released.rdb.ZRangeWithScores(g.t.Context(), leaseKey(lockName), 0, -1).Val()
}

// awaitSharedExpiry moves the clock to the millisecond in which the first shared lease ends, and uses that lease.
func (g *game) awaitSharedExpiry() {
	holders := g.sharedHolders()
	if len(holders) == 0 {
		return
	}
	if end := time.UnixMilli(int64(holders[0].Score)); end.After(g.now) {
		g.setClock(end)
		pick(g, g.renew, g.releaseAndNotify, g.acquireOrQueue)()
	}
}

func (g *game) renew() {
	if c := g.likelyHolder(); c.permits > 0 {
		g.run(renewShared, lockKeys(lockName, "")[:1], c.owner+"|"+c.traceAndLabel, pick(g, c.ttlMs, 150))
		return
	}
	var keys []string
	var args []any
	for _, name := range g.names() {
		c, now := g.likelyHolder(), g.now.UnixMicro()
		token := pick(g, c.token, c.token, c.token, c.token-1, c.token+1, c.token+5_000_000, now+hourUs, now+hourUs+1)
		keys = append(keys, lockKeys(name, "")[:2]...)
		args = append(args, c.owner, pick(g, c.ttlMs, 150), token)
	}
	g.run(renew, keys, args...)
}

func (g *game) release() {
	var keys []string
	var args []any
	for _, name := range g.names() {
		keys = append(keys, leaseKey(name))
		args = append(args, "-"+g.likelyHolder().owner+"|"+pick(g, "", "", leaseKey(name), "renamed"))
	}
	g.run(releasePlain, keys, args...)
}

func (g *game) releaseAndNotify() {
	c := g.likelyHolder()
	coolDownMs, cachedResult := 0, ""
	if g.oneIn(5) {
		coolDownMs, cachedResult = pick(g, 100, 2000), pick(g, "", "", "=result with spaces", "="+strings.Repeat("long", 300))
	}
	tombstone := pick(g, "", "", "", "", "", "", "", "1")
	g.run(releaseAndNotify, lockKeys(lockName, c.owner), c.owner, c.traceAndLabel, tombstone, coolDownMs, cachedResult)
}

func (g *game) breakLease() {
	if lease := g.lease(); lease != "" && strings.ContainsAny(lease[:1], "~=") {
		g.run(breakLease, lockKeys(lockName, ""), "", "", pick(g, lease, lease, "=another result"))
		return
	}
	c := g.likelyHolder()
	g.run(breakLease, lockKeys(lockName, c.owner), c.owner, c.traceAndLabel, "")
}

func (g *game) inspect() {
	g.run(inspect, lockKeys(lockName, g.anyClient().owner), pick(g, "1", "1", ""))
}

func (g *game) setToken() {
	c := g.likelyHolder()
	g.run(setToken, lockKeys(lockName, "")[:1], c.owner, c.token+pick[int64](g, -1000, 1, 1000))
}

func savedKeys() []string { return []string{leaseKey(lockName), leaseKey(lockName) + ":saved"} }

func (g *game) save() {
	owner, isRedlock := g.likelyHolder().owner, ""
	if g.redlock {
		isRedlock = "1"
	}
	if g.oneIn(4) {
		owner = ""
	}
	token, count := pick[int64](g, 9, 10, 10, 11, 1<<62, 1<<62+1), pick(g, 0, 1, 9, 10)
	keepMs := pick(g, 0, 100, 2000, 100_000)
	g.run(save, savedKeys(), owner, token, count, keepMs, keepMs+5000, pick(g, "", "value", "with spaces"), isRedlock)
}

func (g *game) load() { g.run(load, savedKeys()) }

func (g *game) raiseFence() {
	args, locks := []any{"argument"}, pick(g, 1, 1, 1, 2, 3)
	for i := range locks {
		args = append(args, fmt.Sprint("name", i), pick(g, 9, 10, 11, 12), pick(g, "x", "y"))
	}
	g.run(raiseFence, []string{"data", "tokens"}, append(args, locks)...)
}

package schema_test

import (
	"slices"
	"strconv"
	"strings"
)

// isShared reports whether to use the function for permits. Now and then it chooses the wrong one, which the store never does.
func (g *game) isShared(c *client) bool { return (c.permits > 0) != g.oneIn(30) }

// floor draws the lowest token that a request accepts.
func (g *game) floor(usual int64) int64 {
	if !g.oneIn(8) {
		return usual
	}
	return pick(g, g.now+second, g.now+hour, g.now+hour+1, g.now+hour+2, g.anyStoredTime(), g.anyStoredTime()+63)
}

// ttl draws a TTL. The same owner may ask for a shorter one than before.
func (g *game) ttl(c *client) int64 { return pick(g, c.ttl, c.ttl, c.ttl, 50*millisecond) }

func (g *game) acquire() { g.acquireAs(g.anyClient()) }

func (g *game) acquireAs(c *client) {
	args := []any{c.name, c.owner, g.ttl(c), g.floor(0), c.label, c.trace, c.queues != g.oneIn(15), c.listens}
	var reply string
	if g.isShared(c) {
		reply = g.call("holdfast_request", append(args, max(c.permits, g.random.IntN(2)))...)
	} else {
		reply = g.call("holdfast_acquire", args...)
	}
	if strings.HasPrefix(reply, "(granted,") {
		c.token, _ = strconv.ParseInt(strings.Split(reply, ",")[3], 10, 64)
	}
}

// overtake lets the waiters miss their turns, and come back. Single steps would seldom get that far.
func (g *game) overtake() {
	for _, c := range g.clients {
		g.acquireAs(c)
	}
	for _, c := range g.clients {
		if c.permits > 0 {
			g.call("holdfast_release_permit", c.name, c.owner, false)
		} else {
			g.call("holdfast_release", c.name, c.owner, false, 0, "")
		}
	}
	g.now += pick(g, 300*millisecond, 600*millisecond, 1500*millisecond)
	for _, c := range slices.Backward(g.clients) {
		g.acquireAs(c)
	}
}

func (g *game) renew() {
	c := g.anyClient()
	if g.isShared(c) {
		g.call("holdfast_renew_permit", c.name, c.owner, g.ttl(c))
		return
	}
	g.call("holdfast_renew", c.name, c.owner, g.ttl(c), g.floor(c.token))
}

func (g *game) release() {
	c, tombstone := g.anyClient(), g.oneIn(6)
	if g.isShared(c) {
		g.call("holdfast_release_permit", c.name, c.owner, tombstone)
	} else {
		coolDown := pick(g, 0, 0, 0, 100*millisecond, 3*second)
		g.call("holdfast_release", c.name, c.owner, tombstone, coolDown, pick(g, "", "", "", "result"))
	}
	if tombstone && !g.oneIn(4) { // A round would otherwise end with owners that are all refused.
		*c = *g.newClient()
	}
}

// poll sorts the waiters that are called, since their order depends on the plan of a query.
func (g *game) poll() {
	var names, owners []string
	for _, c := range g.clients {
		if names == nil || !g.oneIn(3) {
			names, owners = append(names, c.name), append(owners, c.owner)
		}
	}
	function := pick(g, "holdfast_called", "holdfast_due")
	g.compare(function, "SELECT (ARRAY(SELECT unnest(string_to_array(called, ' ')) ORDER BY 1), pause)::text FROM "+invocation(function, names, owners))
}

func (g *game) breakLease() {
	c := g.anyClient()
	token := pick(g, c.token, c.token, g.anyStoredTime()) + pick[int64](g, 0, 0, 0, 0, 1, -1, 63, 64)
	g.call(pick(g, "holdfast_break", "holdfast_break", "holdfast_break_permit"), c.name, token)
}

func (g *game) save() {
	c := g.anyClient()
	owner, isNode := pick(g, c.owner, c.owner, ""), g.oneIn(2)
	keep, linger := pick(g, 0, second, hour), pick(g, 100*millisecond, 15*minute)
	g.call("holdfast_save", c.name, owner, isNode, c.token, g.random.IntN(3), keep, linger, pick(g, "", "value", c.owner))
}

func (g *game) load() { g.call("holdfast_load", g.anyClient().name) }

// inspect calls the functions that Store.Inspect calls. With InSchema it qualifies them, and sets no search_path.
func (g *game) inspect() {
	g.compare("inspect", `SET LOCAL search_path = controls, pg_catalog;
		SELECT public.holdfast_alive(line, '', at)::text FROM public.holdfast, public.holdfast_now() at ORDER BY name`)
}

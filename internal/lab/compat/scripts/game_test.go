package scripts_test

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
)

// game draws the steps of a sequence. Its clients remember just enough to make most requests meaningful. They also
// repeat requests and send them out of turn, as late copies do.
type game struct {
	*pair
	random seeded.Rand

	clients []*client
	owners  int // This many owners have been used.

	// Each round chooses these anew.
	permits []int // A new client draws its number of permits from these.
	redlock bool  // The server is a node of a Redlock.
}

// client is one owner with its request.
type client struct {
	owner         string
	traceAndLabel string
	channel       string // It is empty if the client does not queue.
	permits       int    // It is 0 for an exclusive lock.
	ttlMs         int
	ticket        string
	token         int64
}

// move is a kind of step, and how often it is drawn.
type move struct {
	weight int
	play   func(*game)
}

const (
	lockName      = "a" // Most requests are about this name.
	stepsPerRound = 100
)

func ownerNumber(n int) string { return fmt.Sprintf("owner-_%015d", n) }

func leaseKey(name string) string { return "lock:{" + name + "}" }

// lockKeys returns the keys of the lease, the fence, the queue, the waiters and the owner's tombstone.
func lockKeys(name, owner string) []string {
	lease := leaseKey(name)
	return []string{lease, lease + ":fence", lease + ":q", lease + ":w", lease + ":x:" + owner}
}

func pick[T any](g *game, of ...T) T { return of[g.random.IntN(len(of))] }

func (g *game) oneIn(n int) bool { return g.random.IntN(n) == 0 }

// playRound plays a sequence on empty databases, with new clients and options.
func (g *game) playRound() {
	g.everywhere("FLUSHDB")
	g.options = pick(g, allOptions...)
	g.permits = pick(g, []int{0}, []int{0}, []int{0, 0, 1, 2, 3}, []int{0, 2, 2, 1 << 30}, []int{0, 2, 2, 2})
	g.redlock = g.oneIn(3)
	g.clients = nil
	for range 2 + g.random.IntN(4) {
		g.clients = append(g.clients, g.newClient())
	}
	hasFaults := g.oneIn(2)
	for range stepsPerRound {
		if hasFaults {
			g.play(requestsAndFaults)
		} else {
			g.play(requests)
			g.requireExpiries()
		}
	}
}

// requireExpiries fails if the last step has left a key of a lock that would never expire.
func (g *game) requireExpiries() {
	for _, line := range g.keys {
		fields := strings.Fields(line)
		key, ttlMs := fields[0], fields[2]
		if strings.HasPrefix(key, "lock:") && ttlMs == "-1" {
			g.t.Fatalf("seed %d: %s has no expiry after:\n%s", seeded.Seed(), key, strings.Join(g.history, "\n"))
		}
	}
}

func (g *game) play(moves []move) {
	total := 0
	for _, m := range moves {
		total += m.weight
	}
	drawn := g.random.IntN(total)
	for _, m := range moves {
		drawn -= m.weight
		if drawn < 0 {
			m.play(g)
			return
		}
	}
}

func (g *game) newClient() *client {
	g.owners++
	c := &client{
		owner:         ownerNumber(g.owners),
		traceAndLabel: pick(g, "|", "00-trace-01|label|with bars", "00-trace-01@keeper|kept", "|label@home|"),
		channel:       pick(g, "", "one", "one", "two", "two"),
		permits:       pick(g, g.permits...),
		ttlMs:         pick(g, 100, 300, 2000, 2000, 100_000),
	}
	if g.redlock {
		arrived := g.now.UnixMicro() - pick[int64](g, 0, 1, 5_000_000)
		c.ticket = strconv.FormatInt(arrived-1<<53, 10)
	}
	return c
}

func (g *game) anyClient() *client { return pick(g, g.clients...) }

func (g *game) replaceClient() { g.clients[g.random.IntN(len(g.clients))] = g.newClient() }

// hear lets a client remember the token or the ticket in a reply.
func (g *game) hear(c *client, reply string) {
	fields := strings.Fields(reply)
	switch {
	case fields[0] == "G":
		c.token, _ = strconv.ParseInt(fields[1], 10, 64)
	case fields[0] == "H" && fields[6] != "-" && !g.redlock:
		c.ticket = fields[6]
	}
}

// passTime advances the clock, mostly to just before, at or after one of the scripts' limits.
func (g *game) passTime() {
	ms := pick(g, 0, 0, 1, 1, 50, 100, 100, 300, 300, 666, 1000, 1700, 2000, 2000, 6000)
	if g.oneIn(20) {
		ms = pick(g, 59_000, 60_000, 100_000)
	}
	offset := pick(g, 0, 0, 0, 0, time.Microsecond, 63*time.Microsecond, time.Millisecond, -time.Millisecond)
	g.setClock(g.now.Add(max(0, time.Duration(ms)*time.Millisecond+offset)))
}

package schema_test

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
)

// game draws the steps of a sequence. Its clients repeat requests and send them out of turn, as late copies do.
type game struct {
	*pair
	random seeded.Rand

	clients []*client
	owners  int   // This many owners have been used.
	permits []int // A new client draws its number of permits from these.
}

// client is one owner with its request.
type client struct {
	name, owner     string
	label, trace    string
	queues, listens bool
	permits         int // It is 0 for an exclusive lock.
	ttl             int64
	token           int64 // It is that of the last grant.
}

const (
	lockName      = "a" // Most requests are about this name.
	stepsPerRound = 80
)

// moves are the kinds of step, and how often each is drawn.
var moves = []struct {
	weight int
	play   func(*game)
}{
	{36, (*game).acquire},
	{1, (*game).overtake},
	{9, (*game).renew},
	{13, (*game).release},
	{3, (*game).poll},
	{3, (*game).breakLease},
	{3, (*game).save},
	{1, (*game).load},
	{1, (*game).inspect},
	{5, (*game).replaceClient},
	{6, (*game).passTime},
	{10, (*game).reachDeadline},
	{1, (*game).setClockBack},
	{1, func(g *game) { g.beginFencedTransaction(lockName) }},
	{3, (*game).endFencedTransaction},
}

func newGame(p *pair) *game { return &game{pair: p, random: seeded.New(), permits: []int{0}} }

func ownerNumber(n int) string { return fmt.Sprintf("owner-_%015d", n) }

func pick[T any](g *game, of ...T) T { return of[g.random.IntN(len(of))] }

func (g *game) oneIn(n int) bool { return g.random.IntN(n) == 0 }

// drawSettings returns what the server's configuration and an earlier call of the same batch may have left.
func (g *game) drawSettings() string {
	return pick(g, "", "SET LOCAL synchronous_commit = off", "SET LOCAL synchronous_commit = local", "SET LOCAL holdfast.survives = yes")
}

// playRound plays a sequence on empty tables, with new clients.
func (g *game) playRound(settings string) {
	g.emptyTables()
	g.settings = settings
	g.tick = pick[int64](g, 0, 0, 1)
	g.permits = pick(g, []int{0}, []int{0, 0, 1, 2, 3}, []int{0, 2, 2, 1 << 30}, []int{0, 2, 2, 2}, []int{2, 3, 3})
	g.clients = nil
	for range 2 + g.random.IntN(5) {
		g.clients = append(g.clients, g.newClient())
	}
	g.playSteps(stepsPerRound)
}

func (g *game) playSteps(n int) {
	var weighted []func(*game)
	for _, m := range moves {
		for range m.weight {
			weighted = append(weighted, m.play)
		}
	}
	for range n {
		pick(g, weighted...)(g)
	}
}

func (g *game) newClient() *client {
	g.owners++
	c := &client{
		name:    lockName,
		owner:   ownerNumber(g.owners),
		label:   pick(g, "", fmt.Sprint("web", g.owners), fmt.Sprint("web", g.owners), `é|"{7}",'`),
		trace:   pick(g, "", fmt.Sprint("trace", g.owners), fmt.Sprint("trace", g.owners), "{9}|orced"),
		queues:  !g.oneIn(4),
		listens: g.oneIn(2),
		permits: pick(g, g.permits...),
		ttl:     pick(g, 100*millisecond, 300*millisecond, 2*second, 2*second, 100*second),
	}
	if g.oneIn(12) {
		c.name = "b"
	}
	return c
}

func (g *game) anyClient() *client { return pick(g, g.clients...) }

func (g *game) replaceClient() { g.clients[g.random.IntN(len(g.clients))] = g.newClient() }

func (g *game) passTime() {
	g.now += pick(g, 1, 63, millisecond, 20*millisecond, 100*millisecond, 300*millisecond, second, 2*second)
}

func (g *game) setClockBack() { g.now -= pick(g, 1, 100*millisecond, 2500*millisecond, minute, 2*hour) }

// storedTime matches an expiry or a token, also where it follows the owner in an entry of the queue.
var storedTime = regexp.MustCompile(`(?:owner-_\d{15})?(1[78]\d{14})`)

// anyStoredTime returns an expiry or a token from the tables, or the clock.
func (g *game) anyStoredTime() int64 {
	matches := storedTime.FindAllStringSubmatch(strings.Join(g.state, " "), -1)
	if matches == nil {
		return g.now
	}
	us, _ := strconv.ParseInt(pick(g, matches...)[1], 10, 64)
	return us
}

// reachDeadline advances the clock to just before, at or after a time at which an answer changes, and polls then.
func (g *game) reachDeadline() {
	const turn, longTurn, refresh = 300 * millisecond, 2 * second, 1800 * millisecond
	offset := pick(g, 0, 0, 0, 0, turn, turn, 2*turn, longTurn, longTurn+turn, -refresh)
	if g.oneIn(12) {
		offset = hour
	}
	g.now = max(g.now, g.anyStoredTime()+offset+pick[int64](g, -1, 0, 0, 1))
	g.poll()
}

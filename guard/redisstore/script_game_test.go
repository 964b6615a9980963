package redisstore_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

var (
	gameSteps = flag.Int("game.steps", 20_000, "steps of TestScriptsInARandomGame in the long tier")
	gameSeed  = flag.Uint64("game.seed", seeded.Seed(), "its seed")
)

// player is a client of the scripts: what it knows, by its own clock.
type player struct {
	owner, ticket string
	places        int
	ttl           int64 // ms, as all times here
	queues, late  bool  // late: a request of its may still be on its way, or its answer was lost
	state         int
	joined        int   // the step at which it was put in line
	asked         int64 // when
	until         int64 // when its lease is over
	token         int64
	rest          int64 // how long the name stays taken after its release
}

const (
	idle = iota
	waiting
	holding
)

// game plays a few players against a real server whose clock it moves: some die, some
// answers are lost, some requests arrive a minute late. After each step it checks what
// the scripts promise.
type game struct {
	t      *testing.T
	random *rand.Rand
	server *redistest.Server
	rdb    *redis.Client
	script map[string]*redis.Script

	step    int
	now     int64 // by the players' clock, read before and after each request
	sent    int64
	began   time.Time
	ahead   time.Duration // the players' clock
	back    time.Duration // what the server's was set back by
	stepped bool          // during this name

	name    string
	players []*player
	flying  []flyingRequest
	token   int64 // the highest one
	resting int64 // until then the name is taken
	gone    map[string]bool
	log     []string
}

type flyingRequest struct {
	sent   int64
	arrive func()
}

// TestScriptsInARandomGame has found what no list of cases had. Run it for longer
// after each change of a script: HOLDFAST_TEST_LONG=1 go test -run Game -game.steps 1000000.
//
// It is not parallel, because each of its many round trips would wait for the busy goroutines of
// other tests.
func TestScriptsInARandomGame(t *testing.T) {
	seed := *gameSeed
	s := redistest.NodesWithClock(t, 1, 0)[0]
	rdb := s.Client(t, redistest.Unhurried) // After a timeout, go-redis would run a script twice.
	g := &game{t: t, random: rand.New(rand.NewPCG(seed, 0)), server: s, rdb: rdb, script: map[string]*redis.Script{}, began: time.Now()}
	for _, name := range []string{"acquire", "acquire_or_queue", "release_and_notify", "renew", "renew_shared"} {
		g.script[name] = redis.NewScript(source(t, name))
	}
	defer func() {
		if t.Failed() {
			t.Logf("seed %d\n%s", seed, strings.Join(g.log, "\n"))
		}
	}()
	for g.step = 1; g.step <= tier.Size(*gameSteps); g.step++ {
		if g.step%500 == 1 {
			g.deal()
		}
		g.play()
		if g.step%5 == 0 {
			g.look()
		}
	}
}

// deal begins with a new name, and a new number of players.
func (g *game) deal() {
	g.name, g.players, g.flying, g.gone = fmt.Sprint("n", g.step), nil, nil, map[string]bool{}
	g.token, g.resting, g.stepped = 0, 0, false
	for range 2 + g.random.IntN(8) {
		g.players = append(g.players, &player{})
	}
}

func (g *game) play() {
	p := g.players[g.random.IntN(len(g.players))]
	switch r := g.random.IntN(1000); {
	case r < 250:
		g.pass(g.pick(1, 5, 20, 50, 100, 290, 310, 1000, 2100))
	case r < 300 && len(g.flying) > 0:
		i := g.random.IntN(len(g.flying))
		f := g.flying[i]
		g.flying = slices.Delete(g.flying, i, i+1)
		if g.now-f.sent < 58_000 { // a tombstone lives for a minute
			f.arrive()
		}
	case r < 301:
		g.back += time.Duration(g.pick(100, 2500, 60_000, 1_800_000)) * time.Millisecond
		g.stepped = true
		g.note("the server's clock is set back")
		g.pass(0)
	case r < 330:
		g.note("%s dies", p.owner)
		*p = player{}
	case p.state == holding && r < 600:
		g.renew(p)
	case p.state == holding, p.state == waiting && r < 400:
		g.leave(p)
	default:
		g.ask(p)
	}
}

func (g *game) pick(of ...int64) int64 { return of[g.random.IntN(len(of))] }

func (g *game) note(format string, args ...any) {
	g.log = append(g.log, fmt.Sprintf("%d at %d ms: ", g.step, g.now)+fmt.Sprintf(format, args...))
	g.log = g.log[max(0, len(g.log)-60):]
}

func (g *game) wrong(format string, args ...any) {
	g.t.Helper()
	g.t.Fatalf("step %d: "+format, append([]any{g.step}, args...)...)
}

func (g *game) tick() { g.now = (time.Since(g.began) + g.ahead).Milliseconds() }

func (g *game) pass(ms int64) {
	g.ahead += time.Duration(ms) * time.Millisecond
	g.server.SetClock(g.ahead - g.back)
	g.tick()
}

func (g *game) keys(owner string) []string {
	k := leaseKey(g.name)
	return []string{k, k + ":fence", k + ":q", k + ":w", k + ":x:" + owner}
}

// run runs a script and returns the fields of its answer.
func (g *game) run(script string, keys []string, args ...any) []string {
	g.tick()
	g.sent = g.now
	answer, err := g.script[script].Run(context.Background(), g.rdb, keys, args...).Text()
	g.tick()
	if err != nil {
		g.wrong("%s: %v", script, err)
	}
	return strings.SplitN(answer, " ", 8)
}

// ask asks for the name, by the short way or by the full rule.
func (g *game) ask(p *player) {
	if p.state == idle {
		*p = player{
			owner: newOwner(), places: int(g.pick(0, 0, 1, 2, 3, 1<<30)), queues: g.random.IntN(4) > 0,
			ttl: g.pick(100, 100, 150, 150, 300, 300, 1000, 1000, 5000), rest: g.pick(0, 0, 0, 0, 0, 0, 0, 500),
		}
		if p.places > 0 {
			p.rest = 0
		}
	}
	quick, asked := p.places == 0 && p.state == idle && g.random.IntN(2) == 0, *p
	request := func() []string {
		if quick {
			return g.run("acquire", g.keys(asked.owner)[:2], "-"+asked.owner+"|", asked.ttl, "|label")
		}
		channel := ""
		if asked.queues {
			channel = "channel"
		}
		return g.run("acquire_or_queue", g.keys(asked.owner), asked.owner, "|label", asked.ttl, asked.places, channel, asked.ticket, "", "")
	}
	if p.state == idle {
		p.state = waiting
	}
	switch g.random.IntN(20) {
	case 0:
		g.note("%s asks, late", p.owner)
		p.late = true
		g.flying = append(g.flying, flyingRequest{g.now, func() { request() }})
		return
	case 1:
		p.late = true
		request()
		g.note("%s asks, and hears nothing", p.owner)
		return
	}
	a := request()
	g.note("%s asks for %d places, ttl %d, short way %v: %.60v", p.owner, p.places, p.ttl, quick, a)
	switch a[0] {
	case "G":
		g.enter(p, a[1])
	case "H":
		if !p.queues {
			break
		}
		if p.joined == 0 {
			p.joined = g.step
		}
		p.ticket, p.asked = a[6], g.sent // The server may have seen it that early.
	case "T":
		g.wrong("%s was never released", p.owner)
	}
}

// enter checks that p may come in, and that nobody before it was passed over.
func (g *game) enter(p *player, token string) {
	inside, most := 0, p.places
	for _, o := range g.players {
		if o == p {
			continue
		}
		if o.state == holding && o.until > g.now {
			inside++
			if o.places == 0 || p.places == 0 {
				g.wrong("%s came in beside %s", p.owner, o.owner)
			}
			most = max(most, o.places)
		}
		passed := o.state == waiting && o.queues && o.joined > 0 && (p.joined == 0 || o.joined < p.joined)
		if passed && !p.late && !o.late && !g.stepped && g.now-o.asked < 280 {
			g.wrong("%s came in before %s, which asked %d ms ago", p.owner, o.owner, g.now-o.asked)
		}
	}
	if p.places > 0 && inside >= most {
		g.wrong("%s came in with %d inside", p.owner, inside)
	}
	if g.now < g.resting {
		g.wrong("%s came in %d ms before the name had rested", p.owner, g.resting-g.now)
	}
	n, _ := strconv.ParseInt(token, 10, 64)
	if p.places == 0 {
		if p.state != holding && g.token > 0 && n < g.token+guard.TokensPerGrant {
			g.wrong("token %d after %d", n, g.token)
		}
		g.token = n
	}
	p.state, p.token, p.until = holding, n, g.until(p)
}

// until is the local end of p's lease, as package guard counts it.
func (g *game) until(p *player) int64 { return g.sent + p.ttl - max(p.ttl/100, 2) }

func (g *game) renew(p *player) {
	was := *p
	request := func() []string {
		if was.places > 0 {
			return g.run("renew_shared", g.keys(was.owner)[:1], was.owner+"||label", was.ttl)
		}
		return g.run("renew", g.keys(was.owner)[:2], was.owner, was.ttl, was.token)
	}
	if g.random.IntN(15) == 0 {
		g.flying = append(g.flying, flyingRequest{g.now, func() { g.note("a late renewal of %s: %v", was.owner, request()) }})
		return
	}
	if g.tick(); p.until <= g.now { // by its own clock: it is not renewed any more
		g.leave(p)
		return
	}
	a := request()
	g.note("%s renews: %v", p.owner, a)
	if a[0] != "G" && g.now < p.until {
		g.wrong("%s lost its lease %d ms before its end", p.owner, p.until-g.now)
	}
	if a[0] != "G" {
		g.leave(p)
		return
	}
	p.until = max(p.until, g.until(p))
}

func (g *game) leave(p *player) {
	g.tick()
	late, rest, holds := "", int64(0), p.state == holding && p.until > g.now
	if p.late || p.state != holding {
		late = "1"
	}
	if holds {
		rest = p.rest
	}
	a := g.run("release_and_notify", g.keys(p.owner), p.owner, "|label", late, rest, "")
	g.note("%s leaves, late %q, rest %d: %v", p.owner, late, rest, a)
	if holds && p.until > g.now && a[0] != "D" {
		g.wrong("%s had the name and could not give it back", p.owner)
	}
	if rest > 0 && a[0] == "D" { // on a busy machine the lease may have ended meanwhile
		g.resting = g.sent + rest
	}
	g.gone[p.owner] = true
	*p = player{}
}

// look compares what is stored with what the players know.
func (g *game) look() {
	ctx, k := context.Background(), g.keys("")
	now := time.Now().Add(g.ahead - g.back).UnixMilli()
	pipe := g.rdb.Pipeline()
	queue, waiters := pipe.ZRange(ctx, k[2], 0, -1), pipe.HKeys(ctx, k[3])
	exclusive := pipe.Get(ctx, k[0])
	shared := pipe.ZRangeArgs(ctx, redis.ZRangeArgs{Key: k[0], Start: now, Stop: "+inf", ByScore: true})
	kind := pipe.Type(ctx, k[0])
	_, _ = pipe.Exec(ctx) // One of the two reads of the lease always fails, since the key has only one type.
	if err := errors.Join(queue.Err(), waiters.Err(), kind.Err()); err != nil {
		g.wrong("reading the keys: %v", err)
	}
	for _, owner := range append(queue.Val(), waiters.Val()...) {
		if g.gone[owner] {
			g.wrong("%s has left and stands in line", owner)
		}
		for _, p := range g.players {
			if p.owner == owner && p.state == holding && p.until > g.now {
				g.wrong("%s is inside and stands in line", owner)
			}
		}
	}
	switch kind.Val() {
	case "string":
		if v := exclusive.Val(); len(v) > 23 && g.gone[v[1:23]] {
			g.wrong("%s has left and has the name", v)
		}
	case "zset":
		for _, v := range shared.Val() {
			if g.gone[v[:22]] {
				g.wrong("%s has left and is inside", v)
			}
		}
	}
}

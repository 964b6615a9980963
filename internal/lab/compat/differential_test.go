package compat_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

var differentialPlays = flag.Int("differential.plays", 80, "number of seeds that are played on each store")

const stepsPerPlay = 50

// The same seeded requests go to memstore, which is the state machine, and to a store on a real
// server. All clocks are virtual, so no answer depends on how long a request takes.
func TestStoresAnswerLikeTheStateMachine(t *testing.T) {
	for name, start := range map[string]func(*testing.T) subject{"Redis": redisSubject, "PostgreSQL": postgresSubject, "etcd": etcdSubject} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := comparison{subject: start(t), name: name, known: differencesOf(name), seen: map[string]int{}}
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(30 * 365 * 24 * time.Hour) // A bubble starts in 2000, and pgstore needs times of 16 digits.
				for seed := 0; seed < *differentialPlays && !t.Failed(); seed++ {
					c.play(context.Background(), t, uint64(seed))
					time.Sleep(time.Hour) // Everything expires.
				}
			})
			t.Logf("compared %d steps; known differences: %v", c.steps, c.seen)
			assert.Greater(t, c.steps, *differentialPlays*stepsPerPlay/2, "known differences end too many plays early")
			for _, d := range c.known {
				assert.Positive(t, c.seen[d.title], "%q is gone: remove it from the table and from %s", d.title, differencesPage)
			}
		})
	}
}

type comparison struct {
	subject
	name  string
	known []difference
	seen  map[string]int // It counts the known differences by title.
	steps int
}

// play ends early if the stores have diverged, since all later answers could differ.
func (c *comparison) play(ctx context.Context, t *testing.T, seed uint64) {
	name := fmt.Sprint("play/", seed)
	model := &player{store: memstore.New(), name: name, leases: map[string]guard.Lease{}}
	tested := &player{store: c.open(), name: name, leases: map[string]guard.Lease{}}
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), model: model, broken: map[string]time.Time{}}
	g.permits = oneOf(g, []int{0}, []int{0}, []int{2}, []int{0, 2, 3})
	var history strings.Builder
	for range stepsPerPlay {
		s, situation := g.next(), model.situation()
		time.Sleep(s.after)
		synctest.Wait()
		var got answer
		want := model.play(ctx, s)
		c.run(func() { got = tested.play(ctx, s) })
		g.observe(s, want)
		c.steps++
		fmt.Fprintf(&history, "%s %s (ttl %v, permits %d, queue %t, floor %d; %v %s): %s, holders [%s], queue [%s]\n",
			s.verb, s.Label, s.TTL, s.Places, s.Queue, s.Floor, s.length, s.value, want["outcome"], want["holders"], want["queue"])
		all, diverged := mismatches(got, want)
		for _, m := range all {
			line := fmt.Sprintf("%s on %s: %s (%s)", s.title(), situation, m, c.name)
			at := slices.IndexFunc(c.known, func(d difference) bool { return d.pattern.MatchString(line) })
			if at < 0 {
				t.Errorf("seed %d: %s\n%s", seed, line, &history)
				return
			}
			c.seen[c.known[at].title]++
		}
		if diverged {
			return
		}
	}
}

package scripts_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/runs"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// systemRedis is the redis-server in PATH.
const systemRedis redistest.Kind = 0

// replyKinds has a pattern for each kind of reply and message. The sequences must reach them all.
var replyKinds = map[script][]string{
	acquire: {`^G \d+ \d+ \d+ 0 0$`, `^G \d+ \d+ \d+ 0 [1-9]`, `^S$`, `WRONGTYPE`, `READONLY`, `OOM`},
	acquireOrQueue: {
		`^G \d+ \d+ \d+ 0 `, `^G \d+ \d+ \d+ 1 `, `^V \d+ result`, `^T$`, `^R$`, `^U \d+$`, `^I$`,
		`^H \d+ \d+ \d+ \d+ 1 \d+ \+`,    // It is the first to wait for an exclusive holder.
		`^H \d+ \d+ \d+ \d+ 0 \d+ \+`,    // It waits behind others.
		`^H \d+ \d+ \d+ \d+ [01] - -`,    // It has not queued.
		`^H \d+ \d+ \d+ \d+ [01] -\d+ `,  // It has queued with the ticket of a Redlock.
		`^H \d+ \d+ \d+ \d+ [01] \S+ \*`, // There are shared holders.
		`^H \d+ \d+ \d+ \d+ [01] \S+ ~`,  // The lock is in its cool-down.
		`^H -2 \d+ \d+ \d+ 0 \S+ $`,      // The lock is free, and reserved for an earlier waiter.
		`^! \w+ owner`, `^! keeper @owner`, `^published: \w+ owner`, `^published: keeper @owner`, `WRONGTYPE`, `READONLY`, `OOM`,
	},
	renew:            {`^G 0 \d+$`, `^G 1 \d+$`, `^N$`, `^O$`, `^R$`, `^S$`, `READONLY`},
	renewShared:      {`^G 0 0$`, `^N$`, `READONLY`},
	releasePlain:     {`^D$`, `^S$`},
	releaseAndNotify: {`^D$`, `^D waited$`, `^N$`, `^O$`, `^N forced$`, `^O forced$`, `^! \w+ owner`, `^published: \w+ owner`, `READONLY`},
	breakLease:       {`^D$`, `^N$`, `^published: \w+ owner`, `^published: keeper @owner`},
	inspect:          {`^L \d+ \d+ \d+ -$`, `^L \d+ \d+ \d+ 1`, `^L \d+ \d+ \d+ forced`, ` A \d+ \d+ `, ` T \d+ \d+ `, ` F -1 0 `, ` W \d+ \d+ `},
	setToken:         {`^D$`, `^N$`},
	save:             {`^W \d+ \d+$`, `^N$`, `^O$`},
	load:             {`^W 0 0 \d+ \d+ 0 $`, `^W [1-9]\d* \d+ \d+ \d+ 0 $`, `^W \d+ \d+ \d+ \d+ [1-9]\d* \w`, `READONLY`},
	raiseFence:       {`^ran data argument$`, `STALETOKEN 1 \d+`, `STALETOKEN 2 \d+`},
}

func newGame(t *testing.T, kind redistest.Kind) *game {
	t.Helper()
	p := newPair(t, kind)
	if strings.Contains(p.current.rdb.Info(t.Context(), "server").Val(), "valkey_version") {
		t.Skip("Valkey advances its time by the monotonic clock, which the test cannot stop")
	}
	return &game{pair: p, random: seeded.New(), permits: []int{0}}
}

func (g *game) assertReached(name script, pattern string) {
	g.t.Helper()
	reached := slices.ContainsFunc(slices.Collect(maps.Keys(g.seen[name])), regexp.MustCompile(pattern).MatchString)
	assert.True(g.t, reached, "no reply of %s has matched %s", name, pattern)
}

func TestRandomSequencesHaveTheSameOutcomeAsInTheRelease(t *testing.T) {
	for server, kind := range map[string]redistest.Kind{"system": systemRedis, "current": redistest.CurrentRedis} {
		t.Run(server, func(t *testing.T) {
			if kind != systemRedis {
				tier.ReleaseOnly(t, "it plays the same sequences on a second server")
			}
			t.Parallel()
			g := newGame(t, kind)
			for range tier.Size(1000) {
				g.playRound()
			}
			for range 20 { // The sequences rarely acquire a free lock whose fence has another type.
				g.everywhere("FLUSHDB")
				g.everywhere("HSET", lockKeys(lockName, "")[1], "field", "value")
				g.acquire()
			}
			for name, patterns := range replyKinds {
				for _, pattern := range patterns {
					g.assertReached(name, pattern)
				}
			}
		})
	}
}

func TestNativeReleasesAreOfferedAsInTheRelease(t *testing.T) {
	for command, kind := range map[string]redistest.Kind{"delex": redistest.CurrentRedis, "delifeq": redistest.Valkey} {
		t.Run(command, func(t *testing.T) {
			p, keys, prefix := newPair(t, kind), []string{"lease"}, "-"+ownerNumber(0)+"|"
			p.everywhere("SET", "lease", prefix+"1||")
			assert.Equal(t, "D "+command, p.run(releasePlain, keys, prefix+"lease"))
			assert.Equal(t, "S "+command, p.run(releasePlain, keys, prefix+"lease"))
			assert.Equal(t, "S", p.run(releasePlain, keys, prefix+"renamed"))
			p.configure("ACL", "SETUSER", "default", "-"+command)
			assert.Equal(t, "S", p.run(releasePlain, keys, prefix+"lease"))
		})
	}
}

// The scripts limit how many entries one call removes or lists. The sizes lie around those limits.
func TestCrowdsHaveTheSameOutcomeAsInTheRelease(t *testing.T) {
	g := newGame(t, systemRedis)
	for _, size := range []int{255, 256, 257, 1001, 1026} {
		for _, alive := range []time.Duration{0, time.Second} {
			g.clients = []*client{g.newClient(), g.newClient()}
			g.everywhere("FLUSHDB")
			g.addWaiters(size, alive)
			g.run(inspect, lockKeys(lockName, ""), "1")
			g.acquireOrQueue()
			g.playRequests(3)

			for _, hasOtherHolder := range []bool{false, true} {
				g.everywhere("FLUSHDB")
				last := g.addSharedHolders(size, alive)
				if hasOtherHolder {
					g.addSharedHolders(1, time.Minute)
				}
				g.run(inspect, lockKeys(lockName, ""), "1")
				// In the largest crowd, the last holder is still in the set after the removal of expired ones.
				g.run(acquireOrQueue, lockKeys(lockName, last), last, "|", 100, 1, "", "", "", "")
				g.playRequests(3)
			}
		}
	}
}

func TestWithoutInfoTheLastSaveEndsTheGraceAsInTheRelease(t *testing.T) {
	g := newGame(t, systemRedis)
	g.configure("ACL", "SETUSER", "default", "-info")
	keys, uptime := lockKeys(lockName, "")[:2], g.now.Unix()-g.started.Unix()
	assert.Equal(t, "S", g.run(acquire, keys, "-"+ownerNumber(0)+"|", 100, "|", "", uptime+1))
	assert.Regexp(t, "^G ", g.run(acquire, keys, "-"+ownerNumber(0)+"|", 100, "|", "", uptime))
}

func TestAFenceOverThousandsOfLocksHasTheSameOutcomeAsInTheRelease(t *testing.T) {
	const locks = 4500 // Lua cannot unpack their fields and values at once.
	var args []any
	for i := range locks {
		args = append(args, fmt.Sprint("name", i), 1, "owner")
	}
	assert.Equal(t, "ran  ", newPair(t, systemRedis).run(raiseFence, []string{"tokens"}, append(args, locks)...))
}

// The order of a SCAN differs between databases, so both versions read the same one here.
func TestJobsAreListedInTheSamePagesAsInTheRelease(t *testing.T) {
	p := newPair(t, systemRedis)
	ctx, rdb := t.Context(), p.released.rdb
	const names = 3000
	for _, padding := range []int{0, 5000} { // The first pages end by their number of keys, the others by their bytes.
		values := []string{runs.Prefix + runs.JobMarker, runs.Prefix + "no job", "other" + runs.JobMarker}
		_, err := rdb.Pipelined(ctx, func(pipe redis.Pipeliner) error {
			for i := range names {
				pipe.HSet(ctx, leaseKey(fmt.Sprint(i))+":saved", "value", values[i%len(values)]+strings.Repeat(".", padding))
			}
			pipe.Set(ctx, leaseKey("unreadable")+":saved", "", 0)
			pipe.HSet(ctx, leaseKey("no value")+":saved", "version", "1 1")
			pipe.HSet(ctx, "another key", "value", values[0])
			for range names { // Each lookup advances a rehashing, which would change the order between two scans.
				pipe.Exists(ctx, "missing")
			}
			return nil
		})
		require.NoError(t, err)

		page := func(s side, cursor string) []string {
			reply, err := rdb.EvalSha(ctx, s.digests[options{}][listJobs], nil, cursor, leaseKey("*")+":saved", runs.Prefix, runs.JobMarker).StringSlice()
			require.NoError(t, err)
			return reply
		}
		found := 0
		for cursor, more := "0", true; more; more = cursor != "0" {
			want := page(p.released, cursor)
			require.Equal(t, want, page(p.current, cursor))
			cursor, found = want[0], found+len(want[2:])
		}
		assert.Equal(t, names/len(values)+1, found, "the jobs and the unreadable key")
	}
}

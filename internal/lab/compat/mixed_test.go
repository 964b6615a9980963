package compat_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/lab/compat/protocol"
)

var (
	do      = protocol.Request{Op: protocol.Do}
	doFair  = protocol.Request{Op: protocol.Do, Fair: true}
	doKeep  = protocol.Request{Op: protocol.Do, Keep: true}
	try     = protocol.Request{Op: protocol.Try}
	inspect = protocol.Request{Op: protocol.Inspect}
	migrate = protocol.Request{Op: protocol.Migrate}
)

type scenario struct {
	name string
	run  func(*testing.T, *pair)
}

var (
	exclusion = []scenario{
		{"one holder", oneHolder},
		{"contention", contention(do)},
		{"contention with Fair", contention(doFair)},
	}
	jobs = []scenario{
		{"cool-down", coolDown},
		{"cool-down after a crash", coolDownAfterCrash},
		{"cool-down expires", expires(protocol.OncePer)},
		{"jobs due on both at once", jobsDueAtOnce},
		{"job changes hands", jobChangesHands},
	}
	everyStore = slices.Concat(exclusion, jobs, []scenario{
		// A process may pass one grant on to as many of its own calls as the grant has tokens.
		{"nobody starves", nobodyStarves(do, 64)},
		{"nobody starves with Fair", nobodyStarves(doFair, 1)},
		{"remembered value", rememberedValue},
		{"remembered value expires", expires(protocol.Remember)},
	})
	onRedis = slices.Concat(everyStore, []scenario{
		{"fence", fenceRefusesEarlierHolder},
		{"highest token", highestToken},
		{"kept lock", keptLock},
		{"semaphore", semaphore},
		{"shared lock", sharedLock},
	})
	onPostgres = slices.Concat(everyStore, []scenario{
		{"fence", fenceRefusesEarlierHolder},
		{"highest token", highestToken},
		{"fence with Leases", fenceChecksLease},
	})
)

// mix runs each scenario twice: with the old release as replica a, and as replica b.
func mix(t *testing.T, s store, old version, scenarios []scenario) {
	for _, sc := range scenarios {
		for _, v := range [][2]version{{old, current}, {current, old}} {
			t.Run(fmt.Sprintf("%s/%s first", sc.name, v[0]), func(t *testing.T) {
				sc.run(t, startPair(t, s, v[0], v[1]))
			})
		}
	}
}

func eachRelease(t *testing.T, test func(t *testing.T, old version)) {
	for _, old := range releases(t) {
		t.Run(string(old), func(t *testing.T) {
			old.source(t) // A missing release fails once, not in every scenario.
			test(t, old)
		})
	}
}

func TestRedisIsSharedWithReleases(t *testing.T) {
	eachRelease(t, func(t *testing.T, old version) { mix(t, startRedis(t), old, onRedis) })
}

func TestRedlockSharesJobsWithReleases(t *testing.T) {
	eachRelease(t, func(t *testing.T, old version) { mix(t, startRedlock(t), old, jobs) })
}

func TestEtcdIsSharedWithReleases(t *testing.T) {
	eachRelease(t, func(t *testing.T, old version) { mix(t, startEtcd(t), old, everyStore) })
}

func TestPostgresIsSharedWithReleases(t *testing.T) {
	eachRelease(t, func(t *testing.T, old version) {
		t.Run("old schema", func(t *testing.T) { mix(t, startPostgres(t, old), old, onPostgres) })
		t.Run("migrated schema", func(t *testing.T) { mix(t, startPostgres(t, old, current), old, onPostgres) })
		t.Run("new schema", func(t *testing.T) { mix(t, startPostgres(t, current), old, onPostgres) })
	})
}

func TestPostgresMigrationPreservesWhatIsInUse(t *testing.T) {
	eachRelease(t, func(t *testing.T, old version) {
		p := startPair(t, startPostgres(t, old), old, current)
		earlier := p.a.enter(do)
		p.leave(earlier)
		later := p.a.enter(do)
		assert.False(t, p.a.call(write(later)).Stale)
		p.leave(later)
		migrateInUse(t, p, p.b)
		for _, r := range []*replica{p.a, p.b} {
			assert.True(t, r.call(write(earlier)).Stale, "%s accepted a stale token", r.label)
		}
	})
}

// migrateInUse has b migrate the tables, while they have a holder, a waiter, a cool-down and a cached result.
func migrateInUse(t *testing.T, p *pair, waiting *replica) {
	t.Helper()
	job := protocol.Request{Op: protocol.OncePer, Name: []string{"job"}, Period: time.Hour}
	cached := protocol.Request{Op: protocol.Remember, Name: []string{"cached"}, Period: time.Hour, Value: value}
	p.leave(p.a.enter(job))
	p.leave(p.a.enter(cached))
	holder := p.a.enter(do)
	waiter := waiting.start(do)
	p.a.awaitQueued(waiting)

	p.b.call(migrate)
	p.b.call(migrate) // Every deployment may apply the schema again.

	for _, r := range []*replica{p.a, p.b} {
		assert.Equal(t, []string{p.a.label}, r.call(inspect).Holders, r.label)
		assert.False(t, r.call(job).Entered, "%s ran the job again", r.label)
		assert.Equal(t, value, r.call(cached).Value, r.label)
	}
	p.leave(holder)
	assert.Greater(t, p.next(waiter).Token, holder.Token)
}

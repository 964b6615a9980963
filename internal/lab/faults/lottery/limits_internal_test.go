package lottery

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/lab/faults/world"
)

// partitioned returns a game in which the store is unreachable. Guard 0 has seen a round trip of the given length.
func partitioned(trip time.Duration) *game {
	g := newGame(&Play{On: Memory, Guards: make([]Settings, 2)}, &memory{})
	g.troubles = []*trouble{{fault: world.Partition, whom: everyone, from: g.began}}
	g.leases = []*leases{newLeases(), newLeases()}
	g.leases[0].trips.longest = trip
	return g
}

func TestOnlyItsOwnSlowRoundTripsGiveCloseMoreTime(t *testing.T) {
	for trip, want := range map[time.Duration]time.Duration{
		time.Millisecond: 5 * time.Second,
		2 * time.Second:  9 * time.Second,
		time.Minute:      13 * time.Second,
	} {
		g := partitioned(trip)
		limit, _ := g.closes(0)
		assert.Equal(t, want, limit, "after a round trip of %v", trip)
		limit, _ = g.closes(1)
		assert.Equal(t, 5*time.Second, limit, "beside a Guard with a round trip of %v", trip)
	}
}

func TestOnlyAnUnsavedStartGivesOncePerThirtySecondsForItsOutcome(t *testing.T) {
	left := time.Now()
	for name, tc := range map[string]struct {
		starts map[string]time.Time
		want   time.Duration
	}{
		"saved during the run":   {map[string]time.Time{"runner": left.Add(-time.Millisecond)}, 2 * time.Second},
		"saved with the outcome": {map[string]time.Time{"runner": left.Add(time.Millisecond)}, 30 * time.Second},
		"saved for another run":  {map[string]time.Time{"other": left.Add(-time.Millisecond)}, 30 * time.Second},
	} {
		g := partitioned(time.Millisecond)
		g.leases[0].starts = tc.starts
		run := &visit{Call: &Call{Verb: OncePer}, owner: "runner", left: left}
		assert.Equal(t, tc.want+releaseLimit+observing, g.finishes(run), name)
	}
}

func TestACallNeverReturnsOnlyOnceItsTimeAfterTheWorkIsUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for since, stuck := range map[time.Duration]bool{releaseLimit: false, releaseLimit + time.Second: true} {
			g := partitioned(time.Millisecond)
			g.lives = make([]process, len(g.Guards))
			g.visits = []*visit{{Call: &Call{Verb: Do}, left: time.Now().Add(-since)}}
			g.judge()
			assert.Equal(t, stuck, len(g.found) > 0, "%v after the work", since)
		}
	})
}

func TestAFaultBeforeACallConcernsItOnlyIfItsLeaseIsOlder(t *testing.T) {
	g := partitioned(time.Millisecond)
	g.troubles = []*trouble{{fault: world.ClockForward, from: g.began, to: g.began}}
	before, after := g.began.Add(-time.Millisecond), g.began.Add(time.Millisecond)
	g.leases[0].of = map[string]confirmed{"handed on": {sent: before}, "its own": {sent: after}}
	for owner, ended := range map[string]bool{"handed on": true, "its own": false, "unknown": false} {
		assert.Equal(t, ended, g.endedLocked(g.leased(&visit{Call: &Call{Verb: Do}, owner: owner, asked: after})), owner)
	}
}

func TestOnlyItsOwnOutageDuringTheCallGivesOncePerMoreTime(t *testing.T) {
	asked := time.Now()
	during, before := asked.Add(time.Second), asked.Add(-time.Second)
	for name, tc := range map[string]struct {
		trouble trouble
		want    time.Duration
	}{
		"an outage during the call":   {trouble{fault: world.Partition, from: during}, 90 * time.Second},
		"an outage before the call":   {trouble{fault: world.Partition, from: before}, time.Minute},
		"the outage of another Guard": {trouble{fault: world.Partition, from: during, whom: 1}, time.Minute},
		"a fault that is no outage":   {trouble{fault: world.ScriptFlush, from: during}, time.Minute},
	} {
		g := partitioned(time.Millisecond)
		g.troubles = []*trouble{&tc.trouble}
		limit, _ := g.ownLimit(&visit{Call: &Call{Verb: OncePer}, asked: asked, back: asked.Add(time.Minute)})
		assert.Equal(t, tc.want, limit, name)
	}
}

func TestOnlyAnSQLServerThatMayNotAnswerIsAllowedGoroutinesForEachNameAndGuard(t *testing.T) {
	const guards = 2
	for _, tc := range []struct {
		on      Ground
		faults  []world.Fault
		perName int
	}{
		{on: MySQL, faults: []world.Fault{world.Freeze}, perName: 3 * guards},
		{on: MariaDB, faults: []world.Fault{Migration, world.Partition}, perName: 3 * guards},
		{on: Postgres, faults: []world.Fault{world.Partition}, perName: 3 * guards},
		{on: MySQL, perName: 1},
		{on: MySQL, faults: []world.Fault{Migration}, perName: 1},
		{on: Kubernetes, faults: []world.Fault{world.Freeze}, perName: 1},
		{on: Postgres, perName: 1},
	} {
		g := newGame(&Play{On: tc.on, Guards: make([]Settings, guards)}, &memory{})
		for _, fault := range tc.faults {
			g.troubles = append(g.troubles, &trouble{fault: fault, whom: everyone, from: g.began})
		}
		assert.Equal(t, tc.perName*len(names)+spare*guards, g.allowedGoroutinesLocked(0), "%s with %q", tc.on, tc.faults)
	}
}

func TestOnlyTheFurtherNamesOfAnAllMayStillBeReleasedJustAfterItsReturn(t *testing.T) {
	for name, tc := range map[string]struct {
		more   int
		behind bool
		ago    time.Duration
		want   int
	}{
		"releases in the background": {more: 24, behind: true, want: 24},
		"a second later":             {more: 24, behind: true, ago: time.Second},
		"releases before the return": {more: 24},
		"two names":                  {behind: true},
	} {
		g, now := newGame(&Play{On: MySQL, Guards: []Settings{{Behind: tc.behind}}}, &memory{}), time.Now()
		g.visits = []*visit{{Call: &Call{Verb: All, More: tc.more}, back: now.Add(-tc.ago)}}
		assert.Equal(t, tc.want, g.runningLocked(now), name)
	}
}

type delayError struct{ delayed bool }

func (delayError) Error() string   { return "the store cannot grant" }
func (e delayError) Delayed() bool { return e.delayed }

func TestOnlyADelayThatItsOwnStoreAnnouncesDuringATryGivesItMoreTime(t *testing.T) {
	for name, tc := range map[string]struct {
		answer error
		guard  int
		asked  time.Duration // It counts from the answer.
		want   time.Duration
	}{
		"a delay":                  {answer: delayError{true}, asked: -time.Second, want: 5 * time.Second},
		"a delay before the call":  {answer: delayError{true}, asked: time.Second, want: time.Second},
		"a delay of another Guard": {answer: delayError{true}, guard: 1, asked: -time.Second, want: time.Second},
		"another failure":          {answer: delayError{false}, asked: -time.Second, want: time.Second},
	} {
		g := partitioned(time.Millisecond)
		g.leases[tc.guard].noteDelay(tc.answer)
		now := time.Now()
		limit, _ := g.ownLimit(&visit{Call: &Call{Verb: Try}, asked: now.Add(tc.asked), back: now.Add(time.Minute)})
		assert.Equal(t, tc.want, limit, name)
	}
}

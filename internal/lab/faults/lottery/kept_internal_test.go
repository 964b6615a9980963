package lottery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/lab/faults/world"
)

func TestALongerPeriodCountsFromARecordedRunUntilAShorterOneIsDue(t *testing.T) {
	began := time.Now()
	// Guard 0 has a period of 100 s, and runs at second 0. Guard 1 has one of 1000 s.
	for name, tc := range map[string]struct {
		recorded       bool
		shorterCall    time.Duration // Guard 0 calls again at this time, unless it is 0.
		longerPeriodAt time.Duration
		tooSoon        bool
	}{
		"after its own cool-down":             {recorded: true, longerPeriodAt: 901 * time.Second},
		"within its own cool-down":            {recorded: true, longerPeriodAt: 500 * time.Second, tooSoon: true},
		"after an unrecorded run's cool-down": {longerPeriodAt: 91 * time.Second},
		"within an unrecorded run's":          {longerPeriodAt: 89 * time.Second, tooSoon: true},
		"after a call that was due":           {recorded: true, shorterCall: 91 * time.Second, longerPeriodAt: 500 * time.Second},
		"after a call that was not due":       {recorded: true, shorterCall: 89 * time.Second, longerPeriodAt: 500 * time.Second, tooSoon: true},
	} {
		g := newGame(&Play{On: Memory, Guards: []Settings{{}, {Period: 1000 * time.Second}}, Period: 100 * time.Second}, &memory{})
		g.leases = []*leases{newLeases(), newLeases()}
		run := &visit{Call: &Call{Verb: OncePer}, owner: "runner", asked: began}
		v := &visit{Call: &Call{Verb: OncePer, Guard: 1}, entered: began.Add(tc.longerPeriodAt)}
		g.visits = []*visit{run, v}
		if tc.recorded {
			g.leases[0].noteStart(run.owner)
		}
		if tc.shorterCall > 0 {
			g.visits = append(g.visits, &visit{Call: run.Call, back: began.Add(tc.shorterCall)})
		}
		assert.Equal(t, tc.tooSoon, g.tooSoonLocked(run, v), name)
	}
}

func TestOnlyARunJustifiesASkip(t *testing.T) {
	began := time.Now()
	at := func(second int) time.Time {
		if second == 0 {
			return time.Time{}
		}
		return began.Add(time.Duration(second) * time.Second)
	}
	// The period is 100 s. The call that skips lasts from second 200 to 202, during a partition.
	for name, tc := range map[string]struct {
		entered, left, died, job int
		justified                bool
	}{
		"a run within the cool-down":      {entered: 111, left: 112, justified: true},
		"a run before the cool-down":      {entered: 109, left: 112},
		"a run that begins meanwhile":     {entered: 201, justified: true},
		"a run that begins afterwards":    {entered: 203},
		"a long run that goes on":         {entered: 1, left: 201, justified: true},
		"a long run that has ended":       {entered: 1, left: 199},
		"a long run whose process died":   {entered: 1, died: 199},
		"a recent run whose process died": {entered: 150, died: 151, justified: true},
		"a process that died before":      {entered: 150, died: 149},
		"a call that never began":         {},
		"a run of another job":            {entered: 150, job: 1},
	} {
		g := newGame(&Play{On: Memory, Guards: make([]Settings, 2), Period: 100 * time.Second}, &memory{})
		g.lives = []process{{}, {died: at(tc.died)}}
		g.troubles = []*trouble{{fault: world.Partition, whom: everyone, from: began}}
		skip := &visit{Call: &Call{Verb: OncePer}, asked: at(200), back: at(202)}
		other := &visit{Call: &Call{Verb: OncePer, Guard: 1, Name: tc.job}, asked: began, entered: at(tc.entered), left: at(tc.left)}
		g.visits = []*visit{other, skip}
		g.contentLocked(skip)
		assert.Equal(t, tc.justified, len(g.found) == 0, name)
	}
}

package lottery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/lab/faults/world"
)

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

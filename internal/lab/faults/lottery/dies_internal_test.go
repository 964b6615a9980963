package lottery

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// A process that dies while it keeps a name blocks it for 5 s, though its TTL is longer.
func TestADeadProcessKeepsNoName(t *testing.T) {
	g := playMemory(t, &Play{
		On:     Memory,
		Guards: []Settings{{TTL: 30 * time.Second, Keep: time.Second}, {TTL: 30 * time.Second}},
		Calls: []Call{
			{Verb: Do, Times: 10, Pause: 10 * time.Millisecond},
			{Verb: Do, Times: 1, Begin: 200 * time.Millisecond, Guard: 1},
		},
		Events: []Event{{Fault: Dies, At: 95 * time.Millisecond}},
	})
	assert.Empty(t, g.found, strings.Join(g.log, "\n"))
}

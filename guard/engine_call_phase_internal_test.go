package guard

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var phaseNames = map[phase]string{
	phaseNew:        "New",
	phaseEntering:   "Entering",
	phaseAsking:     "Asking",
	phaseQueued:     "Queued",
	phasePassedOver: "PassedOver",
	phaseRefused:    "Refused",
	phaseGranted:    "Granted",
	phaseForfeited:  "Forfeited",
	phaseWorking:    "Working",
	phaseLost:       "Lost",
	phaseTracked:    "Tracked",
	phaseDone:       "Done",
}

// String returns the move as the diagram writes it.
func (m move) String() string { return phaseNames[m.from] + " --> " + phaseNames[m.to] }

func init() { onMove = checkMove }

// checkMove sees the moves of all tests of this package. It ends the process at one that is not listed, since
// the Guard or a test might recover from a panic.
func checkMove(c *call, m move) {
	if !slices.Contains(moves, m) {
		fmt.Fprintf(os.Stderr, "the call for %q moves %v, which engine_call_phase.go does not list\n%s", c.name, m, debug.Stack())
		os.Exit(1)
	}
	if recorder, ok := c.ctx.(*MoveRecorder); ok {
		recorder.Moves = append(recorder.Moves, m.String())
	}
}

// MoveRecorder records the moves of a call whose own context it is. Read them once the call has ended.
type MoveRecorder struct {
	context.Context
	Moves []string
}

// Moves returns all moves that engine_call_phase.go lists.
func Moves() (names []string) {
	for _, m := range moves {
		names = append(names, m.String())
	}
	return names
}

func TestTheDiagramOfACallShowsItsMoves(t *testing.T) {
	page, err := os.ReadFile("../docs/architecture.md")
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(page), "## One call")
	section, _, _ = strings.Cut(section, "\n## ")
	arrows := regexp.MustCompile(`\S+ *--> *[^\s:]+`).FindAllString(section, -1)
	assert.ElementsMatch(t, Moves(), arrows)
}

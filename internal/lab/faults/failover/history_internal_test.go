package failover

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestJudgeFindsOverlapsAndFallingTokens(t *testing.T) {
	at := time.UnixMilli
	for name, tc := range map[string]struct {
		second hold
		want   []Violation
	}{
		"in turn":            {hold{1, 8, at(15), at(21), at(30)}, nil},
		"overlap":            {hold{1, 8, at(15), at(19), at(30)}, []Violation{TwoHolders}},
		"within the limit":   {hold{2, 0, at(15), at(19), at(30)}, nil},
		"same token":         {hold{1, 7, at(15), at(21), at(30)}, []Violation{FallingToken}},
		"expired on arrival": {hold{1, 6, at(1), at(15), time.Time{}}, nil},
	} {
		h := newHistory()
		h.held("a", hold{tc.second.limit, 7, at(5), at(10), at(20)})
		h.held("a", tc.second)
		_, found := h.judge()
		assert.Equal(t, tc.want, slices.Collect(maps.Keys(found)), name)
		assert.Equal(t, tc.want != nil, Results{{Violations: found}}.Err() != nil, name)
	}
}

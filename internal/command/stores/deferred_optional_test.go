package stores_test

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/command/stores"
	"github.com/holdfast-go/holdfast/internal/optional"
)

// plain serves a call, and has no optional method.
type plain struct{ stores.Backend }

func (plain) Release(context.Context, guard.Lease) error { return nil }

// complete has them all.
type complete struct{ plain }

func (complete) Shard(name string) string                       { return "the shard of " + name }
func (complete) MayGrantLate(owner string) bool                 { return owner == "owner" }
func (complete) AgeTolerance() time.Duration                    { return time.Second }
func (complete) SilenceAdvice() string                          { return "advice" }
func (complete) RequestLimit() time.Duration                    { return time.Minute }
func (complete) Failovers() int                                 { return 2 }
func (complete) Polls(context.Context) bool                     { return true }
func (complete) CommandTarget() (string, []string, []string)    { return "Redis", nil, nil }
func (complete) BreakCommand(name string, _ fence.Token) string { return "DEL " + name }

func resultsOf(s optional.All) []any {
	kind, _, _ := s.CommandTarget()
	return []any{
		s.Shard("a"), s.MayGrantLate("owner"), s.AgeTolerance(), s.SilenceAdvice(), s.RequestLimit(), s.Failovers(), kind, s.BreakCommand("a", 1),
		s.Polls(context.Background()),
	}
}

func TestDeferredHasTheOptionalMethodsOfItsStore(t *testing.T) {
	none := []any{"", false, time.Duration(math.MaxInt64), "", time.Duration(0), 0, "", "", false}
	for name, tc := range map[string]struct {
		store stores.Backend
		err   error
		want  []any
	}{
		"a store with all":  {complete{}, nil, resultsOf(complete{})},
		"an interim store":  {complete{}, guard.ErrUnavailable, resultsOf(complete{})},
		"a store with none": {plain{}, nil, none},
	} {
		d := &stores.Deferred{Connect: func() (stores.Backend, error) { return tc.store, tc.err }}
		assert.Equal(t, none, resultsOf(d), "before the first call")
		require.NoError(t, d.Release(t.Context(), guard.Lease{}))
		assert.Equal(t, tc.want, resultsOf(d), name)
	}
}

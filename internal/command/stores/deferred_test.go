package stores_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/command/stores"
)

type saver struct{ stores.Backend }

func (saver) ListSaved(_ context.Context, each func(string, guard.Saved) bool) error {
	each("all values", guard.Saved{})
	return nil
}

type jobLister struct{ saver }

func (jobLister) ListJobs(_ context.Context, each func(string, guard.Saved) bool) error {
	each("only jobs", guard.Saved{})
	return nil
}

// The command may be built with a released etcdstore, which has no ListJobs.
func TestDeferredListsJobsWithWhatItsBackendOffers(t *testing.T) {
	for want, backend := range map[string]stores.Backend{"all values": saver{}, "only jobs": jobLister{}} {
		d := stores.Deferred{Connect: func() (stores.Backend, error) { return backend, nil }}
		var got string
		require.NoError(t, d.ListJobs(t.Context(), func(name string, _ guard.Saved) bool { got = name; return true }))
		assert.Equal(t, want, got)
	}
}

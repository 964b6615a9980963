package job_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/listtest"
)

// laxLister is a JobLister that leaves nothing out. Its ListSaved fails.
type laxLister struct{ *memstore.Store }

func (l laxLister) ListJobs(ctx context.Context, each func(string, guard.Saved) bool) error {
	return l.Store.ListSaved(ctx, each)
}

func (laxLister) ListSaved(context.Context, func(string, guard.Saved) bool) error {
	return errors.New("all values were asked for")
}

// tenantLayer shows only the values whose names begin with "a/", without that prefix.
type tenantLayer struct {
	guard.Store
	guard.Saver
}

func (l tenantLayer) ListSaved(ctx context.Context, each func(string, guard.Saved) bool) error {
	return l.Saver.ListSaved(ctx, func(name string, v guard.Saved) bool {
		name, ours := strings.CutPrefix(name, "a/")
		return !ours || each(name, v)
	})
}

func TestListAsksOnlyTheOutermostSaverForJobs(t *testing.T) {
	base := memstore.New()
	ofJob, ofOncePer := listtest.Records(t)
	for name, value := range map[string]string{"a/report": ofJob, "b/report": ofJob, "a/once": ofOncePer, "a/value": "1"} {
		listtest.Save(t, base, name, value)
	}
	for name, tc := range map[string]struct {
		layer guard.Layer
		want  []string
	}{
		"no layer":                 {want: []string{"a/report", "b/report"}},
		"a layer that is no Saver": {func(next guard.Store) guard.Store { return struct{ guard.Store }{next} }, []string{"a/report", "b/report"}},
		"a layer that renames":     {func(next guard.Store) guard.Store { return tenantLayer{next, base} }, []string{"report"}},
	} {
		t.Run(name, func(t *testing.T) {
			jobs, err := job.List(t.Context(), guard.Stack(laxLister{base}, tc.layer))
			require.NoError(t, err)
			var got []string
			for _, info := range jobs {
				got = append(got, info.Name)
			}
			assert.Equal(t, tc.want, got)
		})
	}
}

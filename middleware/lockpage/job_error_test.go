package lockpage_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

func TestAnErrorOfOncePerThatTheRecordCutsSaysWhereTheRestIs(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		t.Helper()
		withoutStore := lockpage.New()
		locks := f.replica("pod-1", guard.Observe(withoutStore))
		for name, text := range map[string]string{"long": strings.Repeat("x", 1000), "short": strings.Repeat("x", 256)} {
			_, err := guard.OncePer(t.Context(), locks.Name(name), time.Hour, func(context.Context) error { return errors.New(text) })
			require.Error(t, err)
		}
		for _, page := range []*lockpage.Page{f.page, withoutStore} {
			assert.Contains(t, read(t, page, "name=long"), "x…\nThe record keeps only this much. Look for the whole error in the log of pod-1.")
			assert.Contains(t, read(t, page, "name=short"), strings.Repeat("x", 256)+"\n")
			assert.NotContains(t, read(t, page, "name=short"), "log")
		}
	})
}

package look_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

func TestShowSaysIfTheStoreKnowsNothingOfAName(t *testing.T) {
	const hint = "the store knows nothing of this name"
	s := newShelf(t)
	code, out, says := s.run("show", "ordr/42")
	assert.Zero(t, code)
	assert.Equal(t, "ordr/42 is free\n", out)
	assert.Contains(t, says, hint)
	assert.Contains(t, says, `"holdfast ls --store `)

	_, _, says = s.run("show", "--json", "ordr/42")
	assert.Empty(t, says)

	s.hold("held", "me")
	locks, err := guard.New(s.Store)
	require.NoError(t, err)
	n := locks.Name("saved")
	require.NoError(t, guard.Do(t.Context(), n, func(ctx context.Context) error { return guard.Save(ctx, n, time.Hour, 1) }))
	for _, name := range []string{"held", "saved"} {
		_, _, says = s.run("show", name)
		assert.NotContains(t, says, hint, name)
	}
}

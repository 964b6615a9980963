package redisstore_test

import (
	"context"
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func TestTheDocumentedFormatIsTrue(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("rules.md")
	require.NoError(t, err)
	for _, suffix := range []string{" ", ":fence ", ":q ", ":w ", ":x:<owner> "} {
		assert.Contains(t, string(text), "lock:{order/42}"+suffix)
	}
	rdb := redistest.Start(t).Client(t, redistest.Unhurried)
	g := newGuard(t, rdb, guard.Label("me"))
	c := g.Class("order")
	require.NoError(t, c.Err())
	require.NoError(t, guard.Do(t.Context(), c.Name("42"), func(context.Context) error {
		assert.Regexp(t, `^-[\w-]{22}\|\d{16}\|\|me$`, value(t, rdb, "lock:{order/42}"))
		assert.Regexp(t, `^\d{16}$`, value(t, rdb, "lock:{order/42}:fence"))
		return nil
	}))
}

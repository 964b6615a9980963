package seeded_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
)

func TestOnlyTheEnvironmentChangesTheNumbers(t *testing.T) {
	draw := func(seed string) []int {
		t.Setenv("HOLDFAST_TEST_SEED", seed)
		return seeded.New().Perm(20)
	}
	assert.Equal(t, draw("1"), draw(""))
	assert.NotEqual(t, draw("1"), draw("2"))
	assert.Panics(t, func() { draw("two") })
}

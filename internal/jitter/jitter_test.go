package jitter_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/jitter"
)

func TestOnlyASeedRepeatsTheDraws(t *testing.T) {
	draw := func(seed uint64) (seeded, afterwards time.Duration) {
		restore := jitter.Seed(seed)
		seeded = jitter.Below(time.Hour)
		restore()
		return seeded, jitter.Below(time.Hour)
	}
	first, afterFirst := draw(1)
	again, afterAgain := draw(1)
	other, _ := draw(2)
	assert.Equal(t, first, again)
	assert.NotEqual(t, first, other)
	assert.NotEqual(t, afterFirst, afterAgain)
}

func TestLongestDrawsTheLastDurationBelowTheLimit(t *testing.T) {
	restore := jitter.Longest()
	assert.Equal(t, time.Hour-1, jitter.Below(time.Hour))
	restore()
	assert.Less(t, jitter.Below(time.Hour), time.Hour-1)
}

package etcdstore

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestAStreakTakesEightFreeNamesAndEndsAfterFiveSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var k streak
		lasts := func() bool {
			_, ok := k.lasts()
			return ok
		}
		for range 8 {
			assert.False(t, lasts())
			k.note(true, 1)
			time.Sleep(time.Second)
		}
		assert.True(t, lasts())
		time.Sleep(4 * time.Second)
		assert.False(t, lasts())
	})
}

package etcdstore

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestNewExpiriesPayForSweeps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &sweeper{began: time.Now()}
		count := func(expiries int) (sweeps []int) {
			for range expiries {
				if keys, isDue := w.count(); isDue {
					sweeps = append(sweeps, keys)
				}
			}
			return sweeps
		}
		assert.Empty(t, count(1000), "within a second")
		time.Sleep(time.Second)
		assert.Equal(t, []int{256}, count(1))
		time.Sleep(time.Hour)
		assert.Empty(t, count(1), "while a sweep runs")
		w.finish()
		assert.Equal(t, []int{16}, count(1), "after a long pause")
		w.finish()
		time.Sleep(time.Second)
		assert.Empty(t, count(31))
		assert.Equal(t, []int{128}, count(1))
	})
}

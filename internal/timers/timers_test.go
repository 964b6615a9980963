package timers_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/timers"
)

func TestAfterDeliversOnceAtItsExactTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, d := range []time.Duration{-time.Second, 0, 1, time.Second} {
			want := time.Now().Add(max(d, 0))
			c := timers.After(d)
			assert.Equal(t, want, <-c)
			select {
			case <-c:
				t.Errorf("After(%v) has delivered twice", d)
			default:
			}
		}
	})
}

func TestAFunctionRunsOnceForEachTimeThatItIsArmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var calls []time.Duration
		start := time.Now()
		note := func() {
			mu.Lock()
			defer mu.Unlock()
			calls = append(calls, time.Since(start))
		}
		timer := timers.AfterFunc(0, note)
		assert.False(t, timer.Stop(), "it has fired")
		timers.Rearm(timer, time.Second, note)
		time.Sleep(2 * time.Second)
		timers.Rearm(timer, time.Second, note)
		timers.Rearm(timer, -1, note) // This replaces the call in a second.
		time.Sleep(2 * time.Hour)

		mu.Lock()
		defer mu.Unlock()
		assert.Equal(t, []time.Duration{0, time.Second, 2 * time.Second}, calls)
	})
}

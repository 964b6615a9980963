package redlock

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestAnArrivalMovesOnlyIfTheClockHasJumped(t *testing.T) {
	for name, tc := range map[string]struct{ earliest, latest, moves time.Duration }{
		"steady":         {},
		"drift":          {earliest: clockSlack, latest: clockSlack},
		"a slow answer":  {earliest: -time.Second},
		"a slow request": {latest: time.Second},
		"set forward":    {earliest: time.Hour, latest: time.Hour, moves: time.Hour},
		"set back":       {earliest: -time.Hour, latest: -time.Hour, moves: -time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var a arrival
				first := a.by(reading{time.Now(), time.Now()})
				time.Sleep(time.Minute)
				later := a.by(reading{time.Now().Add(tc.earliest), time.Now().Add(tc.latest)})
				assert.Equal(t, tc.moves, later.Sub(first))
			})
		})
	}
}

package timing_test

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// All renewals are due at about the same time, and a round trip takes 100 ms.
func TestManyLeasesOutliveALongLink(t *testing.T) {
	s := redistest.Start(t)
	p := redistest.NewProxy(t, s.Addr())
	defer p.Pass()
	g := newGuard(t, p.Client(t), guard.TTL(3*time.Second), guard.ReleaseWithin(time.Minute))
	locks := acquired(g, 2000)
	p.Delay(50*time.Millisecond, 50*time.Millisecond)
	lost, end := 0, time.Now().Add(9*time.Second)
	for _, l := range locks { // until each was renewed some six times
		soon(t, func() bool { return l.Until().After(end) || l.Context().Err() != nil })
		if l.Context().Err() != nil {
			lost++
		}
	}
	assert.Zero(t, lost)
	p.Pass()
	spread(len(locks), len(locks), func(i int) { _ = locks[i].Release() })
}

// A server that was restarted has no scripts. Nobody may have to send his request a second time
// behind all others.
func TestManyReleasesAfterTheScriptsVanished(t *testing.T) {
	s := redistest.Start(t)
	p := redistest.NewProxy(t, s.Addr())
	defer p.Pass()
	g := newGuard(t, p.Client(t), guard.ReleaseWithin(0))
	locks := acquired(g, 1000)
	p.Delay(50*time.Millisecond, 50*time.Millisecond)
	assert.NoError(t, s.Client(t).ScriptFlush(t.Context()).Err())
	began := time.Now()
	for _, l := range locks {
		assert.NoError(t, l.Release())
	}
	soon(t, func() bool {
		for key := range s.Keys("lock:") {
			if strings.HasSuffix(key, "}") {
				return false
			}
		}
		return true
	})
	assert.Less(t, took(began), 4*time.Second)
}

func acquired(g *guard.Guard, n int) []*guard.Lock {
	locks := make([]*guard.Lock, n)
	spread(n, n, func(i int) { locks[i], _ = guard.Acquire(context.Background(), g.Name(strconv.Itoa(i))) })
	return locks
}

package cas_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
)

// amongRivals calls f while eight processes near the server take the same name without a pause.
func amongRivals(t *testing.T, kind guard.Option, trip time.Duration, f func(guard.Name)) {
	t.Helper()
	s, random := newServer(), seeded.New()
	ctx, stop := context.WithCancel(t.Context())
	var rivals sync.WaitGroup
	defer rivals.Wait()
	defer stop()
	for range 8 {
		name := lockOn(t, s.client(t, 2*time.Millisecond), kind)
		rivals.Go(func() {
			for ctx.Err() == nil {
				err := guard.Do(ctx, name, func(context.Context) error { time.Sleep(random.Duration(40 * time.Millisecond)); return nil })
				assert.True(t, err == nil || ctx.Err() != nil, err)
			}
		})
	}
	time.Sleep(100 * time.Millisecond)
	f(lockOn(t, s.client(t, trip), kind))
}

func TestADistantReaderEntersAmongNearbyReaders(t *testing.T) {
	for _, trip := range []time.Duration{10 * time.Millisecond, 40 * time.Millisecond} {
		t.Run(fmt.Sprint(trip), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				amongRivals(t, guard.Shared(), trip, func(name guard.Name) {
					for range 3 {
						ran, err := guard.Try(t.Context(), name, nothing)
						assert.NoError(t, err)
						assert.True(t, ran)
						assert.NoError(t, guard.Do(t.Context(), name.Wait(3*time.Second), nothing))
					}
				})
			})
		})
	}
}

func TestADistantWaiterGetsAPermitOfABusySemaphore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		amongRivals(t, guard.AtMost(6), 40*time.Millisecond, func(name guard.Name) {
			for range 5 {
				assert.NoError(t, guard.Do(t.Context(), name.Wait(3*time.Second), nothing))
			}
		})
	})
}

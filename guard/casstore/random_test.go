package casstore_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/casstore"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// rough sends each call to one of two members whose clocks differ. It loses some answers, and sends some writes twice.
type rough struct {
	replica
	*oracle
	apart time.Duration
}

func (c rough) member() client {
	m := c.client
	m.ahead = c.apart * time.Duration(c.draw(2))
	return m
}

func (c rough) Now(ctx context.Context) (time.Time, error) { return c.member().Now(ctx) }

func (c rough) Put(ctx context.Context, item casstore.Item) (string, error) {
	version, err := c.member().Put(ctx, item)
	switch c.draw(20) {
	case 0:
		return "", assert.AnError
	case 1:
		return c.member().Put(ctx, item)
	}
	return version, err
}

// oracle knows what the holders of one name have been told.
type oracle struct {
	guarded sync.Mutex
	random  *rand.Rand
	until   time.Time
	highest fence.Token
	saved   guard.Version
}

func (o *oracle) with(f func()) {
	o.guarded.Lock()
	defer o.guarded.Unlock()
	f()
}

func (o *oracle) draw(below int) (n int) {
	o.with(func() { n = o.random.IntN(below) })
	return n
}

func (o *oracle) pause(most time.Duration) {
	time.Sleep(time.Duration(o.draw(int(most.Milliseconds()))) * time.Millisecond)
}

// hold saves, renews, and then dies, releases or is broken.
func (o *oracle) hold(t *testing.T, store *casstore.Store, l guard.Lease) {
	var confirmed guard.Version
	o.with(func() {
		assert.False(t, time.Now().Before(o.until), "two hold the name")
		assert.Greater(t, l.Token, o.highest)
		o.until, o.highest, confirmed = l.Until, l.Token, o.saved
	})
	if v, err := store.Load(t.Context(), l); err == nil {
		assert.GreaterOrEqual(t, v.Version.Compare(confirmed), 0, "a confirmed save is lost")
	}
	for count := range int64(o.draw(4)) {
		o.pause(3 * time.Second)
		if v, err := store.Save(t.Context(), l, guard.Saved{Value: "7", Keep: time.Hour, Version: guard.Version{Token: l.Token, Count: count + 1}}); err == nil {
			o.with(func() { o.saved = v })
		}
		if next, err := store.Renew(t.Context(), l); err == nil {
			o.with(func() {
				assert.Equal(t, o.highest, l.Token, "an earlier holder has renewed")
				l, o.until = next, next.Until
			})
		} else if errors.Is(err, guard.ErrLost) {
			assert.False(t, time.Now().Before(l.Until), "a lease has ended early")
		}
	}
	if o.draw(4) == 0 {
		return
	}
	o.with(func() {
		if o.highest == l.Token {
			o.until = time.Time{}
		}
	})
	broken := o.draw(5) == 0 && store.Break(t.Context(), l.Name, l.Token) == nil
	l.Rest = time.Duration(o.draw(2)) * time.Second
	if err := store.Release(t.Context(), l); broken {
		assert.Error(t, err, "a break is not reported")
	}
}

func TestRandomProcessesOnARoughServerKeepEveryGuarantee(t *testing.T) {
	for seed := range tier.Size(uint64(30)) {
		bubble(t, func(t *testing.T, s *server) {
			t.Log("seed", seed)
			o := &oracle{random: rand.New(rand.NewPCG(seed, 0))}
			apart := []time.Duration{0, 2 * time.Second, 9 * time.Second}[seed%3]
			slow := func(string) error { o.pause(60 * time.Millisecond); return nil }
			var processes sync.WaitGroup
			for i := range 6 {
				backend := rough{replica{client{server: s, dated: seed%2 == 0, before: slow}}, o, apart}
				store := open(t, backend, casstore.Skew(apart+time.Duration(i%2)*time.Second))
				processes.Go(func() {
					for range 60 {
						o.pause(4 * time.Second)
						if l, err := try(t, store, "report"); err == nil {
							o.hold(t, store, l)
						} else if !errors.Is(err, guard.ErrHeld) {
							assert.ErrorIs(t, err, assert.AnError)
						}
					}
				})
			}
			processes.Wait()
			assert.Positive(t, o.highest)
		})
	}
}

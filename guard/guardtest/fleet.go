package guardtest

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/timers"
)

// Fleet tests a store as many processes use it at once, for some seconds of real time: that two
// never hold a name, that a job runs once, and that all get one value. join returns another Store on
// the same server, as one more process has it. ttl is the shortest lease that the store ends on time.
func Fleet(t *testing.T, ttl time.Duration, join func(t *testing.T) guard.Store) {
	for name, f := range map[string]func(*testing.T, time.Duration, func(*testing.T) guard.Store){
		"two never hold a name": exclude, "a job runs once": once, "all get one value": remember,
	} {
		t.Run(name, func(t *testing.T) { f(t, ttl, join) })
	}
}

// ledger notes who has a name, as the holders see it.
type ledger struct {
	sync.Mutex
	owner string
	until time.Time
	token fence.Token
}

// enter is called with a new lease.
func (n *ledger) enter(t *testing.T, l guard.Lease) {
	n.Lock()
	defer n.Unlock()
	now := time.Now()
	if !now.Before(l.Until) { // the answer took too long, and its holder would not begin
		return
	}
	assert.False(t, now.Before(n.until), "two hold one name")
	assert.GreaterOrEqual(t, l.Token, n.token+guard.TokensPerGrant)
	n.owner, n.until, n.token = l.Owner, l.Until, l.Token
}

// leave is called before the release is sent.
func (n *ledger) leave(l guard.Lease) {
	n.Lock()
	defer n.Unlock()
	if n.owner == l.Owner {
		n.until = time.Time{}
	}
}

// exclude has processes come, wait, give up, release late and die.
func exclude(t *testing.T, ttl time.Duration, join func(t *testing.T) guard.Store) {
	names := map[string]*ledger{"a": {}, "b": {}, "c": {}, "d": {}, "e": {}, "f": {}}
	var grants, called, deaths atomic.Int32
	end := time.Now().Add(5*time.Second + ttl)
	worker := func(s guard.Store, random *rand.Rand) {
		for time.Now().Before(end) {
			r := guard.Request{Name: "guardtest/" + string("abcdef"[random.IntN(6)]), Owner: newOwner(), TTL: ttl, Queue: random.IntN(3) > 0}
			l, woken, err := patiently(t.Context(), s, r)
			if err != nil {
				assert.True(t, errors.Is(err, guard.ErrHeld) || errors.Is(err, guard.ErrLost), "%v", err)
				assert.NoError(t, s.Release(t.Context(), guard.Lease{Request: r}))
				continue
			}
			name := names[r.Name[len("guardtest/"):]]
			name.enter(t, l)
			if grants.Add(1); woken {
				called.Add(1)
			}
			time.Sleep(below(random, 5*time.Millisecond))
			switch random.IntN(100 + int(ttl/(10*time.Millisecond))) { // the longer a name is blocked, the less often
			case 0:
				deaths.Add(1)
				continue
			case 1:
				time.Sleep(below(random, 2*r.TTL)) // it may be late
			}
			name.leave(l)
			if err := s.Release(t.Context(), l); err != nil {
				assert.ErrorIs(t, err, guard.ErrLost)
			}
		}
	}
	stores := []guard.Store{join(t), join(t), join(t)}
	var workers sync.WaitGroup
	for i := range 24 {
		workers.Go(func() { worker(stores[i%len(stores)], generator(i)) })
	}
	workers.Wait()
	t.Logf("%d grants, %d of them to waiters that were called; %d holders died", grants.Load(), called.Load(), deaths.Load())
	assert.Positive(t, grants.Load())
}

// patiently asks for up to 400 ms, and whenever it is called.
func patiently(ctx context.Context, s guard.Store, r guard.Request) (l guard.Lease, woken bool, err error) {
	for limit := time.Now().Add(400 * time.Millisecond); ; {
		l, err = s.Acquire(ctx, r)
		held, is := errors.AsType[*guard.HeldError](err)
		if !is || time.Now().After(limit) {
			return l, woken, err
		}
		select {
		case <-held.Wake:
			woken = true
		case <-timers.After(min(held.RetryIn, 50*time.Millisecond)):
			woken = false
		}
	}
}

func process(t *testing.T, join func(t *testing.T) guard.Store) *guard.Guard {
	g, err := guard.New(join(t))
	require.NoError(t, err)
	return g
}

func once(t *testing.T, _ time.Duration, join func(t *testing.T) guard.Store) {
	var runs, ran atomic.Int32
	var all sync.WaitGroup
	for range 10 {
		locks := process(t, join)
		all.Go(func() {
			for range 3 {
				did, err := guard.OncePer(t.Context(), locks.Name("guardtest", "report"), time.Hour, func(context.Context) error {
					runs.Add(1)
					return nil
				})
				assert.NoError(t, err)
				if did {
					ran.Add(1)
				}
			}
		})
	}
	all.Wait()
	assert.Equal(t, int32(1), runs.Load())
	assert.Equal(t, int32(1), ran.Load())
}

func remember(t *testing.T, _ time.Duration, join func(t *testing.T) guard.Store) {
	var runs atomic.Int32
	var all sync.WaitGroup
	began := time.Now()
	for range 10 {
		locks := process(t, join)
		for range 10 {
			all.Go(func() {
				v, err := guard.Remember(t.Context(), locks.Name("guardtest", "rates"), time.Minute, func(context.Context) (string, error) {
					runs.Add(1)
					time.Sleep(200 * time.Millisecond)
					return "1.08", nil
				})
				assert.NoError(t, err)
				assert.Equal(t, "1.08", v)
			})
		}
	}
	all.Wait()
	assert.Equal(t, int32(1), runs.Load())
	assert.Less(t, time.Since(began), 20*time.Second, "waiters hear of the value, and not at the end of a lease")
}

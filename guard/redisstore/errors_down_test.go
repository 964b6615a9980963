package redisstore_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// announcing is a store that signals when it is asked for a lease, and when it has answered.
type announcing struct {
	guard.Store
	asked, answered event
}

func announce(store guard.Store) announcing {
	return announcing{store, make(event, 1), make(event, 1)}
}

func (s announcing) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	s.asked.send()
	defer s.answered.send()
	return s.Store.Acquire(ctx, r)
}

// event is a channel that keeps one pending notification, and drops any further ones.
type event chan struct{}

func (e event) send() {
	select {
	case e <- struct{}{}:
	default:
	}
}

// deadlineAfter returns a context whose deadline passes d after the next notification. A deadline that is set
// beforehand would also count the time that a busy machine takes to get there.
func deadlineAfter(t *testing.T, next event, d time.Duration) context.Context {
	select {
	case <-next: // This one is from an earlier call.
	default:
	}
	ctx := make(manualDeadline)
	go func() {
		select {
		case <-next:
			time.AfterFunc(d, func() { close(ctx) })
		case <-t.Context().Done():
		}
	}()
	return ctx
}

// A store that cannot be asked is not "held by another", whatever the way
// in which it fails and whoever sets the limit.
func TestABackendThatIsDownIsUnavailableNeverHeld(t *testing.T) {
	t.Parallel()
	for how, fail := range map[string]func(*redistest.Proxy) (undo func()){
		"refused":    func(p *redistest.Proxy) func() { p.Refuse(); p.Reset(); return p.Pass },
		"black hole": func(p *redistest.Proxy) func() { p.Stall(); return p.Pass },
		"loading": func(p *redistest.Proxy) func() {
			return p.Answer(redistest.Match{Command: "EVALSHA", Times: -1}, "-LOADING Redis is loading the dataset in memory").End
		},
	} {
		for when, firstCall := range map[string]struct {
			made  bool
			delay time.Duration
		}{
			"from the start":    {},
			"after a call":      {made: true},
			"after a slow call": {made: true, delay: 60 * time.Millisecond},
		} {
			t.Run(how+" "+when, func(t *testing.T) {
				t.Parallel()
				s := redistest.Shared(t)
				load(t, s.Client(t))
				p := redistest.NewProxy(t, s.Addr())
				store := announce(newStore(t, p.Client(t)))
				name := newGuardOn(t, store).Name(redistest.Unique(t))
				began := time.Now()
				if firstCall.made {
					p.Delay(0, firstCall.delay)
					require.NoError(t, guard.Do(t.Context(), name, nothing))
					p.Pass()
				}
				// This much silence proves an outage. The first call is the only round trip that the Guard knows.
				proof := max(250*time.Millisecond, 3*time.Since(began))
				t.Cleanup(fail(p))

				err := guard.Do(deadlineAfter(t, store.asked, proof), name, unreached(t))
				assertDown(t, err)
				assert.ErrorIs(t, err, context.DeadlineExceeded)

				err = guard.Do(t.Context(), name.Wait(300*time.Millisecond), unreached(t))
				assertDown(t, err)
				assert.NotErrorIs(t, err, context.DeadlineExceeded)

				ran, err := guard.Try(t.Context(), name, unreached(t))
				assert.False(t, ran)
				assertDown(t, err)
				assert.NotErrorIs(t, err, context.DeadlineExceeded)
			})
		}
	}
}

func assertDown(t *testing.T, err error) {
	t.Helper()
	assert.ErrorIs(t, err, guard.ErrUnavailable)
	assert.NotErrorIs(t, err, guard.ErrHeld)
}

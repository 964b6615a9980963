package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/retry"
)

// refusing is a node that answers each request with the result of verdict, after a delay.
type refusing struct {
	*memstore.Store
	delay   time.Duration
	verdict func() error
}

func (r refusing) answer() error { time.Sleep(r.delay); return r.verdict() }

func (r refusing) Acquire(context.Context, guard.Request) (guard.Lease, error) {
	return guard.Lease{}, r.answer()
}

func (r refusing) Save(context.Context, guard.Lease, guard.Saved) (guard.Version, error) {
	return guard.Version{}, r.answer()
}

func (r refusing) Load(context.Context, guard.Lease) (guard.Saved, error) {
	return guard.Saved{}, r.answer()
}

// refusingQuorum returns a Redlock whose nodes answer in the order of their verdicts.
func refusingQuorum(t *testing.T, verdicts ...func() error) guard.Store {
	var nodes []guard.Store
	for i, verdict := range verdicts {
		nodes = append(nodes, refusing{memstore.New(), time.Duration(i) * time.Millisecond, verdict})
	}
	q, err := redlock.New(nodes)
	require.NoError(t, err)
	return q
}

func TestARefusalIsFinalOnlyOnAMajority(t *testing.T) {
	errs := map[rune]error{
		'o': storekit.Unavailable(errNetwork),
		'p': permanentError{},
		'u': storekit.Unsupported(errors.New("no right")),
		'i': fmt.Errorf("%w: TTL is too long", guard.ErrInvalid),
		'l': &guard.LostError{Reason: guard.LostGone},
	}
	for answers, final := range map[string]bool{
		"ooo": false, "poo": false, "uoo": false, "ioo": false, "lpo": false, "ppooo": false,
		"ppo": true, "opp": true, "pop": true, "ouu": true, "oup": true, "ooppp": true,
	} {
		t.Run(answers, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				defer time.Sleep(time.Hour) // Unreachable nodes are given up by then.
				var verdicts []func() error
				for _, answer := range answers {
					verdicts = append(verdicts, func() error { return errs[answer] })
				}
				q, l := refusingQuorum(t, verdicts...), guard.Lease{Name: "x", Owner: "me", TTL: time.Minute}
				_, acquire := q.Acquire(t.Context(), l.Request)
				_, save := q.(guard.Saver).Save(t.Context(), l, guard.Saved{})
				_, load := q.(guard.Saver).Load(t.Context(), l)
				for _, err := range []error{acquire, save, load} {
					require.Error(t, err)
					got := retry.IsPermanent(err) || errors.Is(err, guard.ErrUnsupported) || errors.Is(err, guard.ErrInvalid)
					assert.Equal(t, final, got, "%v", err)
				}
			})
		})
	}
}

func TestLeadEndsOnceAMajorityHasRefusedTheLoginForTwoMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Hour) // Unreachable nodes are given up by then.
		down := func() error { return storekit.Unavailable(errNetwork) }
		rotated := func() func() error {
			var login storekit.Access
			login.Accepted()
			return func() error { return login.Refused(errors.New("wrong password")) }
		}
		g, start := newGuard(t, refusingQuorum(t, down, rotated(), rotated())), time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		require.ErrorContains(t, guard.Lead(ctx, g.Name("x"), nothing), "refused for two minutes")
		assert.InDelta(t, storekit.AccessGrace, time.Since(start), float64(10*time.Second))
	})
}

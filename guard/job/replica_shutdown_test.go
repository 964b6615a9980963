package job_test

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// These tests cover the verbs of package guard too, so that one table has all ways to run a function.

type plainWork = func(context.Context) error

func asJob(fn plainWork) func(context.Context, time.Time) error {
	return func(ctx context.Context, _ time.Time) error { return fn(ctx) }
}

func errorOf[T any](_ T, err error) error { return err }

var allVerbs = map[string]func(context.Context, *guard.Guard, plainWork) error{
	"Do":   func(ctx context.Context, g *guard.Guard, fn plainWork) error { return guard.Do(ctx, g.Name("a"), fn) },
	"Lead": func(ctx context.Context, g *guard.Guard, fn plainWork) error { return guard.Lead(ctx, g.Name("a"), fn) },
	"Try": func(ctx context.Context, g *guard.Guard, fn plainWork) error {
		return errorOf(guard.Try(ctx, g.Name("a"), fn))
	},
	"All": func(ctx context.Context, g *guard.Guard, fn plainWork) error {
		return guard.All(ctx, []guard.Name{g.Name("a"), g.Name("b")}, fn)
	},
	"OncePer": func(ctx context.Context, g *guard.Guard, fn plainWork) error {
		return errorOf(guard.OncePer(ctx, g.Name("a"), time.Hour, fn))
	},
	"Remember": func(ctx context.Context, g *guard.Guard, fn plainWork) error {
		return errorOf(guard.Remember(ctx, g.Name("a"), time.Hour, func(ctx context.Context) (int, error) { return 1, fn(ctx) }))
	},
	"Run": func(ctx context.Context, g *guard.Guard, fn plainWork) error {
		return job.Run(ctx, g.Name("a"), job.Every(time.Second), asJob(fn))
	},
	"RunDue": func(ctx context.Context, g *guard.Guard, fn plainWork) error {
		return errorOf(job.RunDue(ctx, g.Name("a"), job.Every(time.Hour), asJob(fn)))
	},
	"RunNow": func(ctx context.Context, g *guard.Guard, fn plainWork) error {
		return job.RunNow(ctx, g.Name("a"), asJob(fn))
	},
}

const requestTakes = 100 * time.Millisecond

// unhurried is a store in which each step before a function takes time.
type unhurried struct{ *memstore.Store }

func (s unhurried) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	time.Sleep(requestTakes)
	return s.Store.Acquire(ctx, r)
}

func (s unhurried) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	time.Sleep(requestTakes)
	return s.Store.Load(ctx, l)
}

func (s unhurried) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	time.Sleep(requestTakes)
	return s.Store.Save(ctx, l, v)
}

// Tracked work makes a call after one request's time. The shutdown cancels it before that, and during each request.
func TestAfterAShutdownErrLostSaysWhetherTheFunctionHasRun(t *testing.T) {
	for name, verb := range allVerbs {
		outcomes := map[bool]bool{}
		for at := requestTakes / 2; at < 20*requestTakes; at += requestTakes {
			t.Run(fmt.Sprint(name, "/", at), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					g, err := guard.New(unhurried{memstore.New()}, guard.Observe(guard.Log(slog.New(slog.DiscardHandler))))
					require.NoError(t, err)
					tracked, done, err := g.Track(t.Context())
					require.NoError(t, err)
					expired, cancel := context.WithCancel(t.Context())
					cancel()
					time.AfterFunc(at, func() { g.Shutdown(expired) })
					time.Sleep(requestTakes)

					ran := false
					err = verb(tracked, g, func(ctx context.Context) error {
						ran = true
						<-tracked.Done() // The context of a leader ends earlier, and any other a moment later.
						<-ctx.Done()
						return ctx.Err()
					})
					done()
					time.Sleep(time.Minute)
					outcomes[ran] = true
					require.ErrorIs(t, err, guard.ErrClosed)
					if ran {
						require.ErrorIs(t, err, guard.ErrLost)
					} else {
						require.NotErrorIs(t, err, guard.ErrLost)
					}
					assert.NotRegexp(t, "lost|lease", err.Error())
				})
			})
		}
		assert.Len(t, outcomes, 2, "%s has to be both refused and cancelled", name)
	}
}

func TestACallUnderALostLockStillMatchesErrLost(t *testing.T) {
	for name, verb := range allVerbs {
		synctest.Test(t, func(t *testing.T) {
			g, err := guard.New(memstore.New(), guard.MaxHold(time.Second))
			require.NoError(t, err)
			defer g.Close(t.Context())
			require.Error(t, guard.Do(t.Context(), g.Name("outer"), func(ctx context.Context) error {
				<-ctx.Done()
				assert.ErrorIs(t, verb(ctx, g, func(context.Context) error { return nil }), guard.ErrLost, name)
				return nil
			}))
		})
	}
}

package casstore_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/casstore"
	"github.com/holdfast-go/holdfast/guard/job"
)

// These callers take a lease whose end moves for a living holder, and then skip their work.

// twoClocks answers Now from each of two members in turn.
type twoClocks struct {
	client
	apart time.Duration
}

func (c twoClocks) Now(context.Context) (time.Time, error) {
	now := time.Now()
	return now.Add(time.Duration(now.UnixMilli()/700%2) * c.apart), nil
}

func runDue(ctx context.Context, n guard.Name, work func(context.Context) error) (bool, error) {
	return job.RunDue(ctx, n, job.Every(time.Hour), func(ctx context.Context, _ time.Time) error { return work(ctx) })
}

func nameOn(t *testing.T, b casstore.Backend, skew time.Duration) guard.Name {
	return newGuard(t, open(t, b, casstore.Skew(skew)), guard.TTL(ttl)).Name("report")
}

// startRunner returns once another process is running the job, or has died in it.
func startRunner(t *testing.T, s *server, skew time.Duration, dies bool) {
	var dead atomic.Bool
	name, began := nameOn(t, client{server: s, before: func(string) error {
		if dead.Load() {
			return assert.AnError
		}
		return nil
	}}, skew), make(chan struct{})
	go runDue(t.Context(), name, func(ctx context.Context) error {
		dead.Store(dies)
		close(began)
		<-ctx.Done()
		return ctx.Err()
	})
	<-began
}

func TestRunDueRepeatsTheRunOfADeadRunner(t *testing.T) {
	silenceLog(t)
	for _, tc := range []struct{ skew, apart time.Duration }{{10 * time.Second, 0}, {3 * time.Second, 3 * time.Second}} {
		for late := time.Duration(0); late < 1400*time.Millisecond; late += 350 * time.Millisecond {
			bubble(t, func(t *testing.T, s *server) {
				startRunner(t, s, tc.skew, true)
				time.Sleep(late)
				ran, err := runDue(t.Context(), nameOn(t, twoClocks{client{server: s}, tc.apart}, tc.skew), nothing)
				require.NoError(t, err)
				assert.True(t, ran, "%+v, %v later", tc, late)
			})
		}
	}
}

func TestRunDueRecognizesALivingRunnerThatHasAnotherSkew(t *testing.T) {
	silenceLog(t)
	for _, skews := range [][2]time.Duration{{0, ttl}, {ttl, 0}} {
		bubble(t, func(t *testing.T, s *server) {
			startRunner(t, s, skews[0], false)
			ctx, cancel := context.WithTimeout(t.Context(), 2*ttl)
			defer cancel()
			ran, err := runDue(ctx, nameOn(t, client{server: s}, skews[1]), nothing)
			require.NoError(t, err)
			assert.False(t, ran)
		})
	}
}

func TestJobsWaitOutTheLongestMargin(t *testing.T) {
	for _, run := range []func(context.Context, guard.Name, func(context.Context) error) (bool, error){
		runDue,
		func(ctx context.Context, n guard.Name, work func(context.Context) error) (bool, error) {
			return guard.OncePer(ctx, n, time.Hour, work)
		},
	} {
		bubble(t, func(t *testing.T, s *server) {
			acquire(t, open(t, client{server: s}), "report")
			ran, err := run(t.Context(), nameOn(t, client{server: s}, 10*time.Second), nothing)
			require.NoError(t, err)
			assert.True(t, ran)
		})
	}
}

func TestOncePerDoesNotTakeADeadHolderOfAPlainLockForARun(t *testing.T) {
	for _, apart := range []time.Duration{0, -skew, skew} {
		bubble(t, func(t *testing.T, s *server) {
			acquire(t, open(t, client{server: s, ahead: max(-apart, 0)}), "report")
			ran, err := guard.OncePer(t.Context(), nameOn(t, twoClocks{client{server: s}, max(apart, 0)}, skew), ttl+time.Second/10, nothing)
			require.NoError(t, err)
			assert.True(t, ran, apart)
		})
	}
}

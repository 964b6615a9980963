package failover

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
)

const (
	clients   = 3
	ttl       = 1500 * time.Millisecond // It is shorter than an automatic failover.
	step      = 150 * time.Millisecond  // This pace lets a dozen trials share a processor.
	callLimit = 8 * time.Second         // Most calls can retry through a whole failover.
)

// activities are the kinds of work that must succeed before and after a failover.
var activities = []string{"lease", "once", "due", "remember", "save", "schedule", "contended", "bystander", "renewed", "permit"}

func lockBy(client int) string { return fmt.Sprint("a lock of client ", client) }

// workload is the clients of one trial.
type workload struct {
	t       testing.TB
	history *history
	start   time.Time
	auditor *guard.Guard
	stop    func() // It returns when all clients have stopped.
	ids     atomic.Int64

	progress sync.Map // from an activity to the start of a recent successful call
	failures sync.Map // from an activity to its last error
	audits   sync.Map // from a name to the call that checks it after the failover
	leases   sync.Map // of *holding, which last until the end of the audit
}

func startWorkload(t testing.TB, d *deployment, s Scenario, h *history) *workload {
	wait, first := s.Wait, d.client
	if s.Late || wait != Default {
		first = func() redis.UniversalClient { return d.lateClient(d.primary.Load) }
	}
	w := &workload{t: t, history: h, start: time.Now(), auditor: newGuard(t, d.lateClient(d.primary.Load), wait)}
	guards := [clients]*guard.Guard{newGuard(t, first(), wait), newGuard(t, d.client(), wait), newGuard(t, d.client(), wait)}

	// All servers share a clock, so tokens that follow it would rise even if grants were lost.
	// This is the key that a primary leaves behind if its clock was 45 s ahead.
	d.nodes[0].do("SET", "lock:{"+inShard(0, "contended")+"}:fence", fmt.Sprintf("%d|0", w.start.Add(45*time.Second).UnixMicro()))

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	w.stop = func() { cancel(); running.Wait() }
	t.Cleanup(w.stop)
	for i, g := range guards {
		running.Go(func() { w.contend(ctx, g.Name(inShard(0, "contended")), 1, step/5, "contended", lockBy(i)) })
		running.Go(func() { w.contend(ctx, g.Name(inShard(1, "bystander")), 1, step, "bystander") })
		running.Go(func() { w.contend(ctx, g.Name(inShard(0, "renewed")), 1, tenure(i), "renewed") })
		running.Go(func() { w.contend(ctx, g.With(guard.AtMost(2)).Name(inShard(0, "permit")), 2, tenure(i), "permit") })
		running.Go(func() { w.schedule(ctx, g.Name(inShard(0, "schedule"))) })
		for activity, c := range map[string]call{"lease": w.lease, "remember": w.remember} {
			running.Go(func() { w.walk(ctx, g, activity, activity, c, c) })
		}
		running.Go(func() { w.walk(ctx, g, "due", "due", w.due, w.dueAgain) })
		running.Go(func() { w.walk(ctx, g, "once", "once", w.once, w.onceAgain) })
		running.Go(func() { w.walk(ctx, g, "save", fmt.Sprint("save", i), w.save, w.load) })
	}
	return w
}

// tenure lets the late client keep a lock until it loses it, so that the old primary gets renewals.
func tenure(client int) time.Duration {
	if client == 0 {
		return time.Hour
	}
	return step
}

func newGuard(t testing.TB, rdb redis.UniversalClient, wait int) *guard.Guard {
	t.Cleanup(func() { _ = rdb.Close() })
	var opts []redisstore.Option
	if wait != Default {
		opts = append(opts, redisstore.Replicas(wait))
	}
	store, err := redisstore.New(rdb, opts...)
	if err != nil {
		t.Fatal(err)
	}
	g, err := guard.New(store, guard.TTL(ttl))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), ttl)
		defer cancel()
		_ = g.Close(ctx) // The servers are about to be discarded.
	})
	return g
}

// call uses a name once, and reports whether it did something that must survive a failover.
type call func(ctx context.Context, n guard.Name) (done bool, err error)

// walk makes a call in each step, with a new name that all clients derive from the time.
func (w *workload) walk(ctx context.Context, g *guard.Guard, activity, prefix string, do, audit call) {
	for sleep(ctx, step-time.Since(w.start)%step) {
		elapsed := time.Since(w.start).Truncate(step)
		name := inShard(0, fmt.Sprint(prefix, "-", elapsed.Milliseconds()))
		limited, cancel := context.WithTimeout(ctx, callLimit)
		done, err := do(limited, g.Name(name))
		cancel()
		if done {
			w.audits.Store(name, audit)
		}
		if err != nil {
			w.failures.Store(activity, err)
		} else if done {
			w.progress.Store(activity, w.start.Add(elapsed))
		}
	}
}

// awaitProgress waits until each activity has succeeded in a call that began after since.
func (w *workload) awaitProgress(when string, since time.Time, wanted ...string) {
	for _, activity := range wanted {
		await(w.t, when, func() error {
			if at, ok := w.progress.Load(activity); ok && at.(time.Time).After(since) {
				return nil
			}
			last, _ := w.failures.Load(activity)
			return fmt.Errorf("%q does not succeed; its last error is %v", activity, last)
		})
	}
}

// audit asks the new primary about every name that has been used.
func (w *workload) audit() {
	ctx, cancel := context.WithTimeout(w.t.Context(), patience)
	defer cancel()
	var calls sync.WaitGroup
	for name, audit := range w.audits.Range {
		calls.Go(func() {
			await(w.t, fmt.Sprint("auditing ", name), func() error {
				if _, err := audit.(call)(ctx, w.auditor.Name(name.(string))); !errors.Is(err, guard.ErrHeld) {
					return err
				}
				return nil
			})
		})
	}
	calls.Wait()
	for h := range w.leases.Range {
		h.(*holding).valid()
	}
	for h := range w.leases.Range {
		calls.Go(func() { w.release(h.(*holding)) })
	}
	calls.Wait()
}

// sleep reports whether ctx is still live after d.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

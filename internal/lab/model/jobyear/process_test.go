package jobyear_test

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
)

// process is one life of a replica. It is also that replica's connection to the store.
type process struct {
	world      *world
	slot, rule int
	skew       time.Duration
	reliable   bool // No incident loses its messages.
	stop       context.CancelFunc
	dead, cut  atomic.Bool
}

// serve calls Run, or acts as a scheduler that calls RunDue, until ctx ends.
func (p *process) serve(ctx context.Context, polled bool) {
	w := p.world
	locks, err := guard.New(p)
	require.NoError(w, err)
	schedule, err := job.Cron(w.rules[p.rule].cron, w.zone)
	require.NoError(w, err)
	var opts []job.Option
	if w.atMostOnce {
		opts = append(opts, job.AtMostOnce())
	}
	w.running.Go(func() {
		if name := locks.Name("report"); polled {
			p.poll(ctx, func() (bool, error) { return job.RunDue(ctx, name, schedule, p.work, opts...) })
		} else {
			assert.ErrorIs(w, job.Run(ctx, name, schedule, p.work, opts...), context.Canceled)
		}
		p.dead.Store(true)
		locks.Close(context.Background())
	})
}

// poll calls RunDue at once, at each due time, and again after an error that is not the job's own.
// During an incident it also follows up for some minutes, since only a call repeats an interrupted run.
func (p *process) poll(ctx context.Context, runDue func() (bool, error)) {
	dues := p.world.dues[p.rule]
	now := func() time.Time { return time.Now().Add(p.skew) }
	for since := now(); ctx.Err() == nil; {
		next := dues[indexAfter(dues, now())]
		_, err := runDue()
		assert.NotErrorIs(p.world, err, guard.ErrInvalid)
		pause := next.Sub(now())
		switch {
		case err != nil && err != errWork: //nolint:errorlint // A joined error also has another cause.
			pause = min(pause, 15*time.Second)
		case p.world.troubled.Load() && now().Sub(since) < recovery/2:
			pause = min(pause, 2*time.Minute)
		}
		if sleep(ctx, pause); err != nil || !now().Before(next) {
			since = now()
		}
	}
}

func (p *process) kill() {
	p.dead.Store(true)
	p.stop()
}

// call is what the job's function saw.
type call struct {
	began time.Time
	token fence.Token
	err   error
	epoch int

	stopped bool // Its process was told to stop.
}

var errWork = errors.New("the report has failed")

func (p *process) work(ctx context.Context, due time.Time) error {
	w := p.world
	w.mu.Lock()
	c := call{began: w.now(), token: fence.From(ctx), epoch: w.epoch}
	w.mu.Unlock()
	length, skew := 100*time.Millisecond, p.skew
	if w.troubled.Load() {
		length = max(runLength, time.Duration(w.nextLength.Swap(0)))
		skew = w.lead() // A replica with a slow clock may repeat what one with a fast clock began.
	}
	assert.False(w, time.Now().Add(skew).Before(due), "%v begins early", due)
	if c.err = w.occupy(ctx, p, length); c.err == nil && due.Unix()%11 == 0 {
		c.err = errWork
	}
	c.stopped = context.Cause(ctx) == context.Canceled //nolint:errorlint // A loss has another cause.
	w.mu.Lock()
	defer w.mu.Unlock()
	w.calls[due.UTC()] = append(w.calls[due.UTC()], c)
	return c.err
}

func (w *world) occupy(ctx context.Context, p *process, length time.Duration) error {
	assert.True(w, w.runner.CompareAndSwap(nil, p), "two runs overlap at %v", time.Now())
	defer w.runner.Store(nil)
	return sleep(ctx, length)
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// send loses a request or its answer as the present incident demands.
func send[T any](p *process, request func() (T, error)) (none T, _ error) {
	w := p.world
	lost := func() bool {
		return p.dead.Load() || p.cut.Load() || !p.reliable && w.lossy.Load() && w.losses.IntN(4) == 0
	}
	if lost() {
		return none, guard.ErrUnavailable
	}
	answer, err := request()
	if lost() {
		return none, guard.ErrUnavailable
	}
	return answer, err
}

func (p *process) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	return send(p, func() (guard.Lease, error) { return p.world.store.Load().Acquire(ctx, r) })
}

func (p *process) Renew(ctx context.Context, l guard.Lease) (guard.Lease, error) {
	return send(p, func() (guard.Lease, error) { return p.world.store.Load().Renew(ctx, l) })
}

func (p *process) Release(ctx context.Context, l guard.Lease) error {
	if p.dead.Load() {
		return nil // The lease stays, and the Guard stops trying.
	}
	_, err := send(p, func() (any, error) { return nil, p.world.store.Load().Release(ctx, l) })
	return err
}

func (p *process) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	return send(p, func() (guard.Version, error) {
		version, err := p.world.store.Load().Save(ctx, l, v)
		if p.world.savesUntilKill.Add(-1) == 0 {
			p.kill()
		}
		return version, err
	})
}

// Load is where a replica learns the time. A bubble has only one clock, so a wrong local clock on a
// store without one is played by putting its reading into the answer.
func (p *process) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	if p.cut.Load() {
		sleep(ctx, time.Minute) // Silence takes far fewer steps to simulate than refusals.
	}
	saved, err := send(p, func() (guard.Saved, error) { return p.world.store.Load().Load(ctx, l) })
	saved.Time = time.Time{}
	if p.skew != 0 {
		saved.Time = time.Now().Add(p.skew)
	}
	return saved, err
}

func (p *process) ListSaved(ctx context.Context, yield func(string, guard.Saved) bool) error {
	return p.world.store.Load().ListSaved(ctx, yield)
}

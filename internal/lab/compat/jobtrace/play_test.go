//go:build jobtrace

package jobtrace_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/runs"
	"github.com/holdfast-go/holdfast/retry"
)

var errWork = errors.New("the work has failed")

type world struct {
	trace
	t       *testing.T
	ctx     context.Context
	seed    uint64
	store   atomic.Pointer[memstore.Store]
	running sync.WaitGroup

	// These do not change during a play.
	period        time.Duration
	leaseSkew     time.Duration
	guardOptions  []guard.Option
	ownClocks     bool
	slowObservers bool
	deafStore     bool // It waits for an answer although the context has ended.

	savesUntilTrap atomic.Int64
	takenBack      atomic.Pointer[string] // the last record whose open due time had not begun

	// Only the play's own goroutine uses these.
	dice     *rand.Rand
	count    int
	replicas []*process
	schedule job.Schedule
	options  []job.Option
	polled   int // of 4 replicas
	leads    bool
	backup   string
}

func pick[T any](dice *rand.Rand, from ...T) T { return from[dice.IntN(len(from))] }

// about returns an odd duration of up to d.
func about(dice *rand.Rand, d time.Duration) time.Duration {
	return 1 + time.Duration(dice.Int64N(int64(d)))
}

func (w *world) spawn(f func()) { w.running.Go(f) }

// custom is a schedule that no other replica can list. It has no due time after end.
type custom struct {
	job.Schedule
	end time.Time
}

func (c custom) Next(t time.Time) time.Time {
	if next := c.Schedule.Next(t); next.Before(c.end) {
		return next
	}
	return time.Time{}
}

func (w *world) newSchedule() job.Schedule {
	berlin, err := time.LoadLocation("Europe/Berlin")
	require.NoError(w.t, err)
	minutes := max(2, int(w.period/time.Minute))
	cron, err := job.Cron(fmt.Sprintf("%d-59/%d * * * *", w.dice.IntN(minutes), minutes), berlin)
	require.NoError(w.t, err)
	end := time.Now().Add(pick(w.dice, 4*w.period, 1000*time.Hour, 1000*time.Hour))
	return pick(w.dice, job.Every(w.period), job.Every(w.period), job.Every(w.period*3/2), job.Every(w.period/2), cron, cron,
		job.Schedule(custom{job.Every(w.period), end}))
}

func (w *world) newOptions() (opts []job.Option) {
	switch w.dice.IntN(6) {
	case 0, 1:
		opts = append(opts, job.AtMostOnce())
	case 2, 3, 4:
		opts = append(opts, job.Retry(retry.Constant(about(w.dice, pick(w.dice, w.period/5, 2*w.period))).Attempts(2+w.dice.IntN(3))))
		if w.dice.IntN(2) == 0 {
			opts = append(opts, job.MaxInterruptions(1+w.dice.IntN(4)))
		}
	}
	if w.dice.IntN(3) == 0 {
		opts = append(opts, job.CatchUp(pick(w.dice, 2*time.Second, 20*time.Second, w.period, 5*w.period)))
	}
	return opts[:len(opts):len(opts)]
}

func play(t *testing.T, seed uint64) string {
	ctx, end := context.WithCancel(t.Context())
	dice := rand.New(rand.NewPCG(seed, 1))
	w := &world{
		t: t, ctx: ctx, seed: seed, dice: dice, period: pick(dice, 3*time.Second, 40*time.Second, 2*time.Minute, 4*time.Minute, 12*time.Minute),
		ownClocks: dice.IntN(3) == 0, slowObservers: dice.IntN(5) == 0, leaseSkew: pick(dice, 0, 0, 3*time.Second),
		polled: pick(dice, 0, 0, 2, 4, 4), leads: seed%10 == 9, deafStore: dice.IntN(3) == 0,
	}
	w.store.Store(memstore.New())
	w.guardOptions = []guard.Option{guard.TTL(pick(dice, 9*time.Second, 30*time.Second, 30*time.Second, 90*time.Second) + about(dice, time.Second).Truncate(time.Millisecond))}
	if dice.IntN(5) == 0 {
		w.guardOptions = append(w.guardOptions, guard.MaxHold(w.period/2+about(dice, time.Second)))
	}
	if dice.IntN(4) == 0 {
		w.guardOptions = append(w.guardOptions, guard.RunToCompletion(about(dice, w.period)))
	}
	time.Sleep(24*time.Hour + about(dice, w.period))
	w.schedule, w.options = w.newSchedule(), w.newOptions()
	if dice.IntN(8) == 0 {
		w.oncePer()
		time.Sleep(about(dice, w.period))
	}
	for range 1 + dice.IntN(3) {
		w.start()
		time.Sleep(about(dice, time.Second))
	}
	if w.startsInOutage() {
		time.Sleep(10 * time.Minute)
	}
	for range 30 {
		w.wait()
		w.incident()
	}
	time.Sleep(2*w.period + about(dice, time.Second))
	text := w.snapshot()
	end()
	w.running.Wait()
	time.Sleep(time.Hour)
	return text
}

func (w *world) startsInOutage() bool { return w.seed%20 == 7 }

func (w *world) snapshot() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.String()
}

// wait aims most incidents at the time around a due time.
func (w *world) wait() {
	toNext := max(0, time.Until(w.schedule.Next(time.Now())))
	switch w.dice.IntN(6) {
	case 0:
		time.Sleep(toNext + about(w.dice, 20*time.Millisecond))
	case 1:
		time.Sleep(toNext + about(w.dice, 10*time.Second))
	case 2:
		time.Sleep(max(time.Second, toNext-15*time.Second) + about(w.dice, 15*time.Second))
	case 3:
		time.Sleep(about(w.dice, 5*time.Second))
	default:
		time.Sleep(about(w.dice, w.period))
	}
}

// newProcess runs main in a process with a clock offset of its own, and then closes its Guard.
func (w *world) newProcess(kind string, main func(ctx context.Context, p *process)) *process {
	w.count++
	p := &process{w: w, id: fmt.Sprint(kind, w.count)}
	skew := about(w.dice, time.Millisecond)
	if w.ownClocks {
		skew = about(w.dice, w.period/2) - w.period/4
	}
	if w.dice.IntN(150) == 0 {
		skew += 20 * time.Minute
	}
	p.skew.Store(int64(skew))
	var err error
	p.locks, err = guard.New(p, append([]guard.Option{guard.Label(p.id), guard.Observe(p)}, w.guardOptions...)...)
	require.NoError(w.t, err)
	p.name = p.locks.Name("report")
	ctx, cancel := context.WithCancel(context.WithValue(w.ctx, callerKey{}, p.id))
	p.cancel = cancel
	if w.startsInOutage() && w.count <= 3 {
		p.breakFor(refusing, 9*time.Minute+about(w.dice, time.Minute))
	}
	if w.dice.IntN(12) == 0 {
		p.breakFor(w.anyFault(), about(w.dice, max(w.period, 2*time.Minute)))
	}
	w.spawn(func() {
		main(ctx, p)
		sleep(w.ctx, about(p.dice("exit"), 5*time.Second))
		p.kill()
		p.locks.Close(context.Background())
	})
	return p
}

func (w *world) anyFault() fault {
	if w.dice.IntN(25) == 0 {
		return unsupported
	}
	return pick(w.dice, refusing, silent, lossy, lossy, slow, slowAcquire, noSaves, noSaves, noLock)
}

func (p *process) work(ctx context.Context, due time.Time) error {
	dice, period := p.dice("work"), p.w.period
	p.note("job", "work %v", due)
	length := about(dice, pick(dice, time.Second, time.Second, 20*time.Second, period/2, period/2, 3*period))
	if dice.IntN(20) == 0 {
		sleep(ctx, about(dice, time.Second))
		runs.NoteLeftover(ctx, "sleep")
	}
	if dice.IntN(6) == 0 {
		sleep(p.w.ctx, length) // It ignores its context.
	} else if err := sleep(ctx, length); err != nil {
		time.Sleep(about(dice, 50*time.Millisecond))
		return err
	}
	switch dice.IntN(12) {
	case 0, 1, 2:
		return errWork
	case 3:
		panic("the work has panicked")
	case 4, 5:
		_, err := guard.Try(ctx, p.w.unreachable(), func(context.Context) error { return nil })
		return fmt.Errorf("%w: %v", errWork, errors.Is(err, guard.ErrUnavailable))
	}
	return nil
}

type unreachableStore struct{ guard.Store }

func (unreachableStore) Acquire(context.Context, guard.Request) (guard.Lease, error) {
	return guard.Lease{}, guard.ErrUnavailable
}

func (w *world) unreachable() guard.Name {
	locks, err := guard.New(unreachableStore{memstore.New()})
	require.NoError(w.t, err)
	w.t.Cleanup(func() { locks.Close(context.Background()) })
	return locks.Name("ledger")
}

// start adds a replica with the schedule and the options of the latest deploy.
func (w *world) start() {
	schedule, opts := w.schedule, w.options
	var p *process
	switch {
	case w.leads:
		p = w.newProcess("lead", lead)
	case w.dice.IntN(4) < w.polled:
		p = w.newProcess("poll", func(ctx context.Context, p *process) {
			for ctx.Err() == nil {
				if err := p.runDue(ctx, schedule, opts); errors.Is(err, guard.ErrClosed) {
					return
				}
				dice, toNext := p.dice("poll"), max(0, time.Until(schedule.Next(time.Now())))
				sleep(ctx, pick(dice, toNext, toNext, max(0, toNext-12*time.Second), about(dice, w.period), 0)+about(dice, 4*time.Second))
			}
		})
	default:
		p = w.newProcess("run", func(ctx context.Context, p *process) {
			err := job.Run(ctx, p.name, schedule, p.work, opts...)
			p.note("job", "Run returns %s", describe(err))
		})
	}
	w.replicas = append(w.replicas, p)
}

func (p *process) runDue(ctx context.Context, s job.Schedule, opts []job.Option) error {
	dice := p.dice("RunDue")
	if dice.IntN(2) == 0 {
		opts = append(opts, job.RequireSuccess())
	}
	if dice.IntN(4) == 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, about(dice, pick(dice, 30*time.Millisecond, 3*time.Second, p.w.period)))
		defer cancel()
	}
	ran, err := job.RunDue(ctx, p.name, s, p.work, opts...)
	p.note("job", "RunDue returns %v %s", ran, describe(err))
	return err
}

func lead(ctx context.Context, p *process) {
	for ctx.Err() == nil {
		err := guard.Lead(ctx, p.name, func(term context.Context) error {
			dice := p.dice("term")
			p.note("job", "term")
			if dice.IntN(3) == 0 {
				term = p.w.ctx // It ignores its context.
			}
			sleep(term, about(dice, 2*p.w.period))
			time.Sleep(about(dice, time.Second))
			if dice.IntN(8) == 0 { // The caller leaves while the lease is being released.
				time.AfterFunc(about(dice, 50*time.Microsecond), p.cancel)
			}
			return pick(dice, nil, errWork, errWork, context.Cause(term), guard.ErrLost, guard.ErrInvalid, guard.ErrUnavailable,
				errors.Join(guard.ErrLost, guard.ErrInvalid))
		})
		p.note("job", "Lead returns %s", describe(err))
		if errors.Is(err, guard.ErrClosed) {
			return
		}
		sleep(ctx, about(p.dice("again"), 20*time.Second))
	}
}

// remove ends a replica in one of the ways in which processes end.
func (w *world) remove(i int) {
	p := w.replicas[i]
	w.replicas = append(w.replicas[:i], w.replicas[i+1:]...)
	limit := about(w.dice, w.period/2)
	switch w.dice.IntN(4) {
	case 0:
		p.cancel()
	case 1:
		w.spawn(func() {
			ctx, cancel := context.WithTimeout(w.ctx, limit)
			defer cancel()
			p.locks.Shutdown(ctx)
			sleep(w.ctx, about(p.dice("shutdown"), 10*time.Second))
			p.cancel()
		})
	default:
		p.kill()
	}
}

// trapSave strikes just after a save is stored, and reports whether its answer is lost.
func (w *world) trapSave(p *process, dice *rand.Rand) bool {
	if w.savesUntilTrap.Add(-1) != 0 {
		return false
	}
	switch dice.IntN(5) {
	case 0:
		p.kill()
	case 1:
		p.cancel()
	default:
		p.breakFor(pick(dice, refusing, noSaves), about(dice, 2*time.Minute))
	}
	return true
}

func (w *world) operate(verb string, call func(ctx context.Context, p *process) error) {
	limit := about(w.dice, 3*w.period)
	w.newProcess("operator", func(ctx context.Context, p *process) {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		err := call(ctx, p)
		p.note("job", "%s returns %s", verb, describe(err))
	})
}

func (w *world) oncePer() {
	w.operate("OncePer", func(ctx context.Context, p *process) error {
		_, err := guard.OncePer(ctx, p.name, 3*w.period, func(ctx context.Context) error { return sleep(ctx, 3*time.Second+11) })
		return err
	})
}

// replaceStore plays a failover to a store that has value, and no lease.
func (w *world) replaceStore(value string) {
	s := memstore.New()
	if value != "" {
		l, err := s.Acquire(w.ctx, guard.Request{Name: "report", Owner: "0123456789012345678901", TTL: time.Second})
		require.NoError(w.t, err)
		_, err = s.Save(w.ctx, l, guard.Saved{Value: value, Version: guard.Version{Token: l.Token, Count: 1}, Keep: 1000 * time.Hour})
		require.NoError(w.t, err)
		require.NoError(w.t, s.Release(w.ctx, l))
	}
	w.store.Store(s)
}

func (w *world) stored() string {
	saved, err := w.store.Load().Load(w.ctx, guard.Lease{Request: guard.Request{Name: "report"}})
	require.NoError(w.t, err)
	return saved.Value
}

func (w *world) incident() {
	dice := w.dice
	n := dice.IntN(30)
	if w.leads {
		n = pick(dice, 0, 2, 4, 6, 8, 10, 13, 13)
	}
	w.note("play", "incident %d", n)
	if len(w.replicas) == 0 && dice.IntN(2) == 0 {
		w.start()
		return
	}
	switch n {
	case 0, 1: // One replica restarts.
		if len(w.replicas) > 0 {
			w.remove(dice.IntN(len(w.replicas)))
		}
		time.Sleep(about(dice, 20*time.Second))
		w.start()
	case 2, 3: // A rolling deploy changes the schedule or the options.
		w.deploy()
	case 4: // All replicas are down for a while.
		for len(w.replicas) > 0 {
			w.remove(0)
			time.Sleep(about(dice, time.Second))
		}
		time.Sleep(about(dice, 2*w.period))
	case 5: // A canary, or a single call of RunDue, has another schedule.
		schedule, opts := pick(dice, w.schedule, w.newSchedule()), w.newOptions()
		w.newProcess("once", func(ctx context.Context, p *process) { p.runDue(ctx, schedule, opts) })
	case 6, 7: // One link fails.
		if len(w.replicas) > 0 {
			pick(dice, w.replicas...).breakFor(w.anyFault(), about(dice, pick(dice, time.Minute, 2*w.period)))
		}
	case 8, 9: // All links fail.
		f, d := w.anyFault(), about(dice, pick(dice, time.Minute, time.Minute, 2*w.period, 7*time.Minute))
		for _, p := range w.replicas {
			p.breakFor(f, d+about(dice, time.Second))
		}
	case 10:
		w.replaceStore("")
	case 11:
		w.backup = w.stored()
	case 12:
		if value := w.takenBack.Swap(nil); value != nil {
			w.backup = *value
		}
		w.replaceStore(w.backup)
	case 13: // The lease is lost, and the record is not.
		w.replaceStore(w.stored())
	case 14, 15, 16, 17:
		w.savesUntilTrap.Store(1 + dice.Int64N(3))
	case 18:
		w.operate("Pause", func(ctx context.Context, p *process) error { return job.Pause(ctx, p.name) })
	case 19, 20, 21:
		w.operate("Resume", func(ctx context.Context, p *process) error { return job.Resume(ctx, p.name) })
	case 22:
		w.operate("RunNow", func(ctx context.Context, p *process) error { return job.RunNow(ctx, p.name, p.work) })
	case 23, 24:
		record, _ := runs.Parse(w.stored())
		dues := []time.Time{{}, {}, w.schedule.Next(time.Now().Add(-3 * w.period)), record.Last().Due}
		if record.Job != nil {
			dues = append(dues, record.Job.Open.Due)
		}
		due := pick(dice, dues...)
		w.operate("Repeat", func(ctx context.Context, p *process) error { return job.Repeat(ctx, p.name, due, p.work) })
	case 25:
		w.operate("Forget", func(ctx context.Context, p *process) error { return job.Forget(ctx, p.name) })
	case 26: // Somebody who runs no job holds the lock.
		w.operate("Do", func(ctx context.Context, p *process) error {
			return guard.Do(ctx, p.name, func(ctx context.Context) error { return sleep(ctx, about(p.dice("hold"), 2*w.period)) })
		})
	case 27: // Many other jobs of the process are waiting for their checks.
		count, d := 600+dice.Int64N(5000), about(dice, 10*time.Minute)
		job.AddWaiting(count)
		w.spawn(func() {
			sleep(w.ctx, d)
			job.AddWaiting(-count)
		})
	case 28: // A clock is set.
		if len(w.replicas) > 0 {
			pick(dice, w.replicas...).skew.Add(int64(pick(dice, -20*time.Minute, -20*time.Second, 20*time.Second)))
		}
	case 29:
		w.oncePer()
	}
	if info := w.status(); info != "" {
		w.note("play", "status %s", info)
	}
}

func (w *world) status() string {
	locks, err := guard.New(w.store.Load())
	require.NoError(w.t, err)
	defer locks.Close(context.Background())
	info, err := job.Status(w.ctx, locks.Name("report"))
	require.NoError(w.t, err)
	text, err := json.Marshal(info)
	require.NoError(w.t, err)
	return string(text)
}

func (w *world) deploy() {
	if w.dice.IntN(3) > 0 {
		w.schedule = w.newSchedule()
	}
	if w.dice.IntN(3) == 0 {
		w.options = w.newOptions()
	}
	for range len(w.replicas) {
		w.start()
		time.Sleep(about(w.dice, w.period/3))
		w.remove(0)
		time.Sleep(about(w.dice, time.Second))
	}
}

package clienttest

import (
	"context"
	"log/slog"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
)

// Refusal is a change of the server that makes it refuse a store for a while.
type Refusal struct {
	Begin func() // It is repeated until the store is refused, since a login in progress may escape it.
	End   func()
	Error string // a regular expression for what the server says meanwhile
}

// signal wakes one receiver, and does not count.
type signal chan struct{}

func (s signal) fire() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// watched reports for each name when a request that begins a term or a run has been refused.
type watched struct {
	Store
	refusal *regexp.Regexp
	refused map[string]signal
}

func (w watched) note(name string, err error) error {
	if err != nil && w.refusal.MatchString(err.Error()) {
		w.refused[name].fire()
	}
	return err
}

func (w watched) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	l, err := w.Store.Acquire(ctx, r)
	return l, w.note(r.Name, err)
}

func (w watched) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	v, err := w.Store.Load(ctx, l)
	return v, w.note(l.Name, err)
}

func (w watched) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	version, err := w.Store.Save(ctx, l, v)
	return version, w.note(l.Name, err)
}

// IsOutlasted checks that Lead and job.Run work on s, meet the refusal, and work again after it.
func (r Refusal) IsOutlasted(t *testing.T, s Store) {
	t.Helper()
	leader, runner := t.Name()+" leader", t.Name()+" job"
	w := watched{s, regexp.MustCompile(r.Error), map[string]signal{}}
	g, err := guard.New(w, guard.TTL(time.Second), guard.Observe(guard.Log(slog.New(slog.DiscardHandler))))
	require.NoError(t, err)
	names := []guard.Name{g.Name(leader), g.Name(runner)}
	for _, n := range names {
		w.refused[n.String()] = make(signal, 1)
	}
	led, ran, ended := make(signal, 1), make(signal, 1), make(chan error, 2)
	var again <-chan time.Time
	await := func(event signal, what string) {
		t.Helper()
		for timeout := time.After(patience); ; {
			select {
			case <-event:
				return
			case <-again:
				r.Begin()
			case err := <-ended:
				require.Fail(t, "Lead or job.Run has ended before "+what, "%v", err)
			case <-timeout:
				require.Fail(t, "timed out before "+what)
			}
		}
	}

	ctx, cancel := context.WithCancel(t.Context())
	var both sync.WaitGroup
	defer func() { cancel(); both.Wait(); _ = g.Close(t.Context()) }()
	both.Go(func() {
		ended <- guard.Lead(ctx, names[0], func(ctx context.Context) error { led.fire(); <-ctx.Done(); return nil })
	})
	both.Go(func() {
		ended <- job.Run(ctx, names[1], job.Every(100*time.Millisecond), func(context.Context, time.Time) error { ran.fire(); return nil })
	})
	await(led, "the first term")
	await(ran, "the first run")
	r.Begin()
	again = time.Tick(time.Second)
	for name, refused := range w.refused {
		await(refused, "the refusal of "+name)
	}
	for _, earlier := range []signal{led, ran} {
		earlier.fire()
		<-earlier
	}
	again = nil
	r.End()
	await(led, "the next term")
	await(ran, "the next run")
}

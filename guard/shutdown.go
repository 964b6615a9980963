package guard

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/undo"
)

// This file has the methods that stop a Guard. The stages of a shutdown are in engine_core_shutdown.go.

// Close closes g and all Guards that were made of the same [New]. It refuses new calls and
// ends waiting ones, both with [ErrClosed], also inside running work. It waits until that work has
// ended and released its locks. It cancels nothing, not even a leader's term: to stop a service,
// use [Guard.Shutdown]. It goes on releasing until the store has been silent for 2 s, or three
// round trips if that is longer, but 10 s at most. [WatchHolder] ends too, even inside running work.
//
// It returns nil once nothing is left. It returns an [ErrUnavailable] that lists the
// names that the store may still have, each for its TTL at most. If ctx ends first
// the error matches ctx's cause and lists the names that are still held; their leases
// are renewed until the work ends. Close may be called again.
//
// In an outage a Guard repeats about 10,000 releases in the background, and gives up any others. A name whose
// release was given up, then or by an earlier Close, is listed for its TTL plus the 15 minutes by which the
// network may delay a request. A cool-down does not prolong that. If a release has failed permanently, as on a
// closed client, its name is listed until the lease ends for its holder, 1% of the TTL before it does at the store.
//
// A request that was never sent leaves nothing to release. But go-redis may still send one whose context
// has ended while it was dialling, so on Redis and a Redlock Close then waits and lists that name.
func (g *Guard) Close(ctx context.Context) error { return g.close(ctx) }

// Shutdown stops g and all Guards that were made of the same [New], and lets running work finish.
// It refuses new calls and ends waiting ones with [ErrClosed], except for calls with the context of
// running work, which may go on and wait. It cancels the terms of [Lead], and job.Run returns
// after the run in progress. Once all locks are released it returns as [Guard.Close] does.
// A program with an HTTP or gRPC server calls [Guard.ShutdownWith] instead.
//
// If ctx ends first, Shutdown cancels the work with a [*LostError] of reason shutdown, which matches
// both [ErrLost] and ErrClosed. It then refuses all calls, with an error that matches ErrClosed and not
// ErrLost. Each lock is released as soon as its work has returned. Shutdown waits for that for 2 s, or three
// round trips if that is longer, so leave this much time before the process is killed. Work that ignores its
// context never loses its lock to a release: renewal stops, and the name is free after one TTL at the latest.
// Cancelled work that returns nil while its lease stands has succeeded.
//
// After a cancellation the error matches ctx's cause. It lists up to ten of the locks concerned, and up to ten
// routes and methods of requests under httpguard or grpcguard. A route whose pattern is unknown appears as its path.
//
// Shutdown may be called again, and before or after Close. Do not call it from work under g, which
// it would wait for.
func (g *Guard) Shutdown(ctx context.Context) error { return g.shutdown(ctx) }

// lastAnswers is how much longer than cancelled work a server has. An http.Server checks its connections
// only every 500 ms.
const lastAnswers = time.Second

// ShutdownWith is [Guard.Shutdown] for a program with servers. Each of stops makes a server accept no more
// requests and waits for those in progress, as the method Shutdown of an http.Server does. They are called
// concurrently. Until all have returned or ctx ends, [Guard.Track] still accepts new work. So a request
// is not refused if its server accepted it a moment before it reached the Track middleware.
//
// Stop servers that depend on each other in one function, a gateway before the server behind it. A consumer
// has to stop taking messages by itself, since Track would accept them.
//
// Their context ends 3 s after ctx, or later on a slow link, so that cancelled handlers can still answer.
// ShutdownWith waits no longer, even for a function that ignores its context. It returns their errors
// joined with that of Shutdown. If one of them is nil, it returns [ErrInvalid] and stops nothing.
func (g *Guard) ShutdownWith(ctx context.Context, stops ...func(context.Context) error) error {
	for _, stop := range stops {
		if stop == nil {
			return invalid("ShutdownWith: a function is nil")
		}
	}
	answering, cancel := withDelayedCancel(ctx, g.health.Limit(undo.Grace)+lastAnswers)
	defer cancel()
	endTracking := g.keepTracking()
	g.beginDrain()

	var serversErr error
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		serversErr = stopAll(answering, stops)
	}()
	select {
	case <-stopped:
	case <-ctx.Done():
	}
	endTracking()
	err := g.Shutdown(ctx)
	<-stopped
	return errors.Join(err, serversErr)
}

// stopAll returns once all of stops have, or ctx has ended.
func stopAll(ctx context.Context, stops []func(context.Context) error) (err error) {
	results := make(chan error, len(stops))
	for _, stop := range stops {
		go func() { results <- stop(ctx) }()
	}
	for range stops {
		select {
		case result := <-results:
			err = errors.Join(err, result)
		case <-ctx.Done():
			return errors.Join(err, fmt.Errorf("guard: shutdown: %w: a server has not stopped", context.Cause(ctx)))
		}
	}
	return err
}

// Track makes work that holds no lock, or not all the time, count as running work of g until done is
// called. [Guard.Shutdown] then waits for it, lets it take locks with the returned context and
// cancels that context in the end, and [Cause] knows of the calls inside it. The context also ends
// when a lock that ctx is under is lost, even through context.WithoutCancel. Track returns
// [ErrClosed] where [Do] would, except as [Guard.ShutdownWith] and [Detach] say.
//
// Packages httpguard and grpcguard have Track as middleware.
func (g *Guard) Track(ctx context.Context) (_ context.Context, done func(), _ error) {
	if err := g.Err(); err != nil {
		return nil, nil, err
	}
	return trackWork(ctx, g)
}

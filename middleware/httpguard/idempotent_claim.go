package httpguard

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/scope"
	"github.com/holdfast-go/holdfast/retry"
)

const (
	maxRecord  = 64 << 10        // This is the limit of guard.Save.
	storeWait  = 2 * time.Second // A client waits this long for one step, as it does for a release.
	persistFor = time.Minute     // This outlasts a failover.

	// tripsPerRead leaves room for a holder's read on a Redlock, which takes up to seven round trips.
	tripsPerRead = 10
)

// record is the value that is saved beside the lock of a key. It is a stored format.
type record struct {
	State    string    `json:"state"`
	Request  string    `json:"request"` // the fingerprint
	Claim    string    `json:"claim"`   // the random id of the request that may run the handler
	Response *response `json:"response,omitempty"`
}

const (
	stateRunning  = "running"
	stateDone     = "done"
	stateTooLarge = "too_large"
	stateUnknown  = "unknown"
)

// hasAnswer reports whether r is that of a request whose handler has finished its response. r may be nil.
func (r *record) hasAnswer() bool {
	return r != nil && (r.State == stateDone || r.State == stateTooLarge)
}

// noResponseError answers a repeat whose first request has an unknown outcome. It matches guard.ErrLost, since
// the handler has run, although no lock need have been lost.
type noResponseError struct{}

func (noResponseError) Error() string {
	return "httpguard: the first request with this Idempotency-Key left no response"
}

func (noResponseError) Unwrap() error { return guard.ErrLost }

// claim is one request's attempt to use a key. The record, which is saved before the handler
// starts, prevents a second run. The lock guards writes and shows that the first run is alive.
type claim struct {
	ctx         context.Context // It has the request's values and never ends.
	name        guard.Name
	keep        time.Duration
	request, id string
	key         string // It is the Idempotency-Key as the client sent it.
	lock        *guard.Lock
	outage      scope.Outage  // The first read has waited this long for the store, before there was a lock to show it.
	trip        time.Duration // Acquiring the lock took this long, counted up to a second. More than that is no sign of distance.

	done func() // It ends the tracking of ctx, which lasts until the outcome is stored.

	lost     atomic.Bool // The handler's response stands for an unknown outcome.
	reported atomic.Bool // An unknown outcome has been reported.
}

// newClaim returns the claim of r, whose fingerprint is request.
func newClaim(r *http.Request, name guard.Name, keep time.Duration, request string) *claim {
	ctx, _ := labelled(r)
	return &claim{
		ctx: context.WithoutCancel(ctx), name: name.Wait(0), keep: keep,
		request: request, id: rand.Text(), key: r.Header.Get(keyHeader),
	}
}

// claimKey leads to the *claim of the innermost Idempotent around a handler.
type claimKey struct{ scope.Key }

// claimAround returns the claim under which the handler of r runs, or nil.
func claimAround(r *http.Request) *claim {
	c, _ := r.Context().Value(claimKey{}).(*claim)
	return c
}

func (c *claim) reporter() scope.Reporter { return scope.ReporterOf(c.lock.Context()) }

// reportUnknown reports that the request with c's key has an unknown outcome. Only the first call does that.
func (c *claim) reportUnknown(route string, cause error) {
	if c.reported.CompareAndSwap(false, true) {
		c.reporter().ReportUnknown(scope.UnknownOutcome{Route: route, IdempotencyKey: c.key, Cause: cause})
	}
}

func (c *claim) record(state string) *record {
	return &record{State: state, Request: c.request, Claim: c.id}
}

// completed returns the record for r, which is nil if it was too large even to buffer.
func (c *claim) completed(r *response) *record {
	done := c.record(stateDone)
	done.Response = r
	if text, err := json.Marshal(done); r == nil || err != nil || len(text) >= maxRecord {
		return c.record(stateTooLarge)
	}
	return done
}

// begin returns the response to replay or the reason to refuse. If it returns neither, the handler
// may run and finish must be called.
func (c *claim) begin(locks *guard.Guard) (*response, error) {
	// Replays take no lock, so they do not refuse each other.
	earlier, err := c.load(scope.WithObservedFailures(c.ctx, &c.outage))
	if err != nil {
		return nil, err
	}
	if c.decidedBy(earlier) {
		return c.answer(earlier)
	}
	tracked, done, err := locks.Track(c.ctx)
	if err != nil {
		return nil, err
	}
	c.ctx, c.done = context.WithoutCancel(tracked), done
	asked := time.Now()
	c.lock, err = guard.Acquire(c.ctx, c.name)
	c.trip = min(time.Since(asked), time.Second)
	if err == nil {
		return c.beginLocked()
	}
	c.done()
	if errors.Is(err, guard.ErrHeld) { // The holder may have written since the first read.
		if earlier, _ = c.load(c.ctx); c.decidedBy(earlier) {
			return c.answer(earlier)
		}
	}
	return nil, err
}

// readLimit is how long a read of the record may take. It is longer if the store has proved to be distant.
func (c *claim) readLimit() time.Duration { return max(storeWait, tripsPerRead*c.trip) }

func (c *claim) beginLocked() (*response, error) {
	if c.outage.Err != nil {
		c.reporter().ReportOutage(c.outage)
	}
	ctx, cancel := context.WithTimeout(scope.WithObservedFailures(c.lock.Context(), nil), c.readLimit()+storeWait)
	defer cancel()
	earlier, err := c.load(ctx)
	if err == nil && earlier == nil {
		if err = guard.Save(ctx, c.name, c.keep, c.record(stateRunning)); err == nil {
			return nil, nil
		}
		if !hopeless(err) { // The write may have happened, and would block a key that was never used.
			c.finish(nil)
			return nil, notProcessed(err)
		}
	}
	defer c.done()
	defer c.release()
	if err != nil {
		return nil, notProcessed(err)
	}
	if earlier.State == stateRunning { // Its lease has ended.
		earlier.State = stateUnknown
		c.reportUnknown(scope.Request(c.ctx).String(), noResponseError{})
		_ = guard.Save(ctx, c.name, c.keep, earlier) // This only spares later repeats the lock and the report.
	}
	return c.answer(earlier)
}

// notProcessed hides guard.ErrLost, which would tell the client that the handler ran.
func notProcessed(err error) error {
	if errors.Is(err, guard.ErrClosed) {
		return guard.ErrClosed
	}
	if errors.Is(err, guard.ErrLost) {
		return fmt.Errorf("%w: %s", guard.ErrUnavailable, err.Error())
	}
	return err
}

// hopeless reports whether another attempt would fail too, even with a new lease.
func hopeless(err error) bool { return retry.IsPermanent(err) && !errors.Is(err, guard.ErrLost) }

// load returns nil if the key is unused.
func (c *claim) load(ctx context.Context) (*record, error) {
	ctx, cancel := context.WithTimeout(ctx, c.readLimit())
	defer cancel()
	saved, found, err := guard.Load[record](ctx, c.name)
	if !found {
		return nil, err
	}
	return &saved, nil
}

func (c *claim) decidedBy(earlier *record) bool {
	return earlier != nil && (earlier.Request != c.request || earlier.State != stateRunning)
}

func (c *claim) answer(earlier *record) (*response, error) {
	switch {
	case earlier.Request != c.request:
		return nil, ErrKeyReused
	case earlier.Response != nil:
		return earlier.Response, nil
	case earlier.State == stateTooLarge:
		return nil, ErrNotReplayable
	}
	return nil, reportedError{noResponseError{}}
}

// finish stores the outcome, or frees the key if it is nil, and releases the lock. During an outage
// that outlives the request, because withholding the response would only make the client repeat it.
//
// Once an answer is stored, finish does not wait for the release, since repeats are answered without the lock.
func (c *claim) finish(outcome *record) {
	done := make(chan struct{})
	go func() {
		defer c.release() // Shutdown and Close wait for the lock itself.
		defer close(done)
		defer c.done()
		if err := c.persist(outcome); err != nil {
			slog.ErrorContext(c.ctx, "httpguard: the outcome of an idempotent request was not stored", "name", c.name, "error", err)
		}
		if outcome.hasAnswer() {
			guard.ReportEnd(c.ctx, c.name, nil) // Trouble with the key's lock has not cut the handler short.
		}
	}()
	select {
	case <-done:
	case <-time.After(storeWait):
	}
}

// persist writes the outcome. It releases the lock, unless its first attempt has stored an answer.
func (c *claim) persist(outcome *record) error {
	ctx, cancel := context.WithTimeout(c.ctx, persistFor)
	defer cancel()
	// The lease still stands when Shutdown cancels the work, so the outcome can be saved.
	held, stop := endingFor(context.WithoutCancel(c.lock.Context()), c.lock.Context(), func(cause error) bool {
		return !errors.Is(cause, guard.ErrClosed)
	})
	defer stop()
	err := c.write(held, outcome)
	if err == nil && outcome.hasAnswer() {
		return nil
	}
	c.release()
	for err != nil && !hopeless(err) && ctx.Err() == nil {
		time.Sleep(storeWait / 8)
		err = guard.Do(ctx, c.name, func(ctx context.Context) error {
			// If the record has expired or was lost, another request may have claimed the key.
			if current, err := c.load(ctx); err != nil || current != nil && current.Claim != c.id {
				return err
			}
			return c.write(ctx, outcome)
		})
	}
	return err
}

func (c *claim) write(ctx context.Context, outcome *record) error {
	if outcome == nil {
		return guard.Delete(ctx, c.name)
	}
	return guard.Save(ctx, c.name, c.keep, outcome)
}

// release ignores a lost lease, since the store has checked it with each write. It may be called again.
func (c *claim) release() { _ = c.lock.Release() }

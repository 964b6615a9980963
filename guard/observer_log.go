package guard

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/internal/runs"
)

// Log is an observer that writes to l. What went wrong is a warning: a lost lease, a
// stale write, a failed release, a call that failed, and a job that failed, was interrupted, lost its lock,
// missed a run or is blocked. A call that waited in vain or met a closed Guard is
// logged at Info, everything else at Debug. Failed renewals are mostly those of all leases
// at once: the first one in a minute is a warning, too. A nil l is slog.Default.
//
// A run that ends with an error after losing its lock is logged as "job lost its lock". If its function has
// succeeded all the same, only job.Run logs that, and not while the job is already blocked.
func Log(l *slog.Logger) Observer {
	return &logger{to: l}
}

type logger struct {
	to     *slog.Logger // nil for the default one at the time
	warned atomic.Int64 // of a failed renewal, Unix time in ns
}

// write makes a record; attrs is called only if somebody wants it.
func (l *logger) write(ctx context.Context, level slog.Level, msg string, attrs func() []slog.Attr) {
	to := cmp.Or(l.to, slog.Default())
	if to.Enabled(ctx, level) {
		to.LogAttrs(ctx, level, msg, attrs()...)
	}
}

// first reports whether a renewal that failed at this time is the first one in a minute.
func (l *logger) first(at time.Time) bool {
	last, now := l.warned.Load(), at.UnixNano()
	return now-last >= int64(time.Minute) && l.warned.CompareAndSwap(last, now)
}

func (l *logger) Begin(ctx context.Context, _ Call) context.Context { return ctx }

func (l *logger) Event(ctx context.Context, e Event) {
	level, msg := slog.LevelDebug, ""
	switch e.Kind {
	case Waiting:
		msg = "lock is held, waiting"
	case Granted:
		msg = "lock granted"
	case Renewed:
		msg = "lock renewed"
	case RenewFailed:
		msg = "lock not renewed, trying again"
		if l.first(e.At) {
			level = slog.LevelWarn
		}
	case HandedOn:
		msg = "lock handed on"
	case Lost:
		level, msg = slog.LevelWarn, "lock lost"
		if errors.Is(e.Err, ErrClosed) {
			msg = "work cancelled by shutdown"
		}
	case Stale:
		level, msg = slog.LevelWarn, "stale write refused"
	case RunFailed:
		level, msg = slog.LevelWarn, "job "+string(cmp.Or(e.Verdict, Failed))
	case OutcomeUnknown:
		level, msg = slog.LevelWarn, "outcome of a request is unknown"
	case ReleaseFailed:
		level, msg = slog.LevelWarn, "lock not released, it will expire"
	}
	if e.logged != nil {
		e.logged.Store(true)
	}
	l.write(ctx, level, msg, func() []slog.Attr {
		attrs := attrsOf(e.Call, int64(e.Token), e.Err)
		if e.Route != "" {
			attrs = append(attrs, slog.String("route", e.Route))
		}
		if e.IdempotencyKey != "" {
			attrs = append(attrs, slog.String("idempotency_key", e.IdempotencyKey))
		}
		if e.Holder != nil {
			attrs = append(attrs, slog.String("holder", e.Holder.Holder), slog.Duration("holder_left", e.Holder.RetryIn))
		}
		return attrs
	})
}

func (l *logger) End(ctx context.Context, o Outcome) {
	level, msg := slog.LevelDebug, "lock not acquired"
	switch o.Result {
	case ResultAcquired, ResultAfterWait:
		msg = "lock released"
	case ResultFailed:
		level = slog.LevelWarn
		if errors.Is(o.Err, ErrClosed) { // Every deploy ends the waits of standbys.
			level = slog.LevelInfo
		}
	case ResultTimeout:
		level = slog.LevelInfo
	}
	l.write(ctx, level, msg, func() []slog.Attr {
		attrs := append(attrsOf(o.Call, int64(o.Token), o.Err), slog.String("result", o.Result), slog.Duration("waited", o.Waited),
			slog.Duration("held", o.HeldFor), slog.Int("attempts", o.Attempts))
		if o.Nodes > 0 {
			attrs = append(attrs, slog.Int("nodes", o.Nodes))
		}
		return attrs
	})
}

func attrsOf(c Call, token int64, err error) []slog.Attr {
	attrs := []slog.Attr{slog.String("lock", c.Name)}
	if c.Class != "" {
		attrs = append(attrs, slog.String("class", c.Class))
	}
	if c.Places > 0 {
		attrs = append(attrs, slog.Int("places", c.Places))
	}
	if token != 0 {
		attrs = append(attrs, slog.Int64("token", token))
	}
	if err != nil {
		attrs = append(attrs, slog.Any("error", err))
	}
	return attrs
}

func (l *logger) Job(ctx context.Context, e JobEvent) {
	if logged, ok := ctx.Value(loggedKey{}).(*atomic.Bool); ok {
		logged.Store(true)
	}
	level, msg := slog.LevelWarn, "job "+string(e.Kind)
	switch e.Kind {
	case JobChecked, JobStopped:
		return
	case JobBegan, JobSucceeded:
		level = slog.LevelDebug
	case JobDied:
		msg = "job interrupted"
	case JobBlocked:
		if runs.LostLock(e.Err, e.Name) {
			msg = "job lost its lock"
		}
	case JobFailed, JobMissed, JobAbandoned:
	}
	l.write(ctx, level, msg, func() []slog.Attr {
		attrs := attrsOf(e.Call, 0, e.Err)
		if !e.Due.IsZero() {
			attrs = append(attrs, slog.Time("due", e.Due))
		}
		if e.Attempt > 0 {
			attrs = append(attrs, slog.Int("attempt", e.Attempt))
		}
		if e.Missed > 0 {
			attrs = append(attrs, slog.Int("missed", e.Missed))
		}
		return attrs
	})
}

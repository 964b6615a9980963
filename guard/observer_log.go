package guard

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/internal/runs"
)

// Log is an observer that writes to l. What went wrong is a warning: a lost lease, a
// stale write, a failed release, a call that failed, a request whose outcome is unknown, and a job that failed, was
// interrupted, lost its lock, missed a run or is blocked. A call that waited in vain or met a closed Guard is logged at
// Info, everything else at Debug. Failed renewals are mostly those of all leases at once:
// the first one in a minute is a warning, too. A nil l is slog.Default.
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
	if o.Result == ResultFailed && errors.Is(o.Err, ErrClosed) { // Every deploy has these, and nothing has failed.
		msg := "call turned away by shutdown"
		if o.Leads {
			msg = "standby stopped by shutdown"
		}
		l.write(ctx, slog.LevelInfo, msg, func() []slog.Attr {
			return append(attrsOf(o.Call, 0, nil), slog.Duration("waited", o.Waited))
		})
		return
	}
	level, msg := slog.LevelDebug, "lock not acquired"
	switch o.Result {
	case ResultAcquired, ResultAfterWait:
		msg = "lock released"
	case ResultFailed:
		level = slog.LevelWarn
	case ResultTimeout:
		level = slog.LevelInfo
	}
	l.write(ctx, level, msg, func() []slog.Attr { return attrsOfEnd(o) })
}

func attrsOfEnd(o Outcome) []slog.Attr {
	attrs := append(attrsOf(o.Call, int64(o.Token), shortening(o.Err, o.Name)),
		slog.String("result", o.Result), slog.Duration("waited", o.Waited), slog.Duration("held", o.HeldFor))
	wasKeptOut := o.Result == ResultAfterWait || errors.Is(o.Err, ErrHeld)
	switch {
	case o.Attempts > 0:
		attrs = append(attrs, slog.Int("attempts", o.Attempts))
	case wasKeptOut: // Only the first call of a process asks the store.
		attrs = append(attrs, slog.String("behind", "another call of this process"))
	}
	if o.OutageErr != nil && !errors.Is(o.Err, ErrUnavailable) {
		attrs = append(attrs, slog.Duration("outage", o.Outage), slog.Any("outage_error", shortening(o.OutageErr, o.Name)))
	}
	if o.Nodes > 0 {
		attrs = append(attrs, slog.Int("nodes", o.Nodes))
	}
	return attrs
}

// shownOfName is enough to recognize a name that the same record has in full, such as the hash of an Idempotency-Key.
const shownOfName = 40

// shortening returns err, which may be nil, with a text in which a long name is cut short.
func shortening(err error, name string) error {
	if err == nil || len(name) <= shownOfName {
		return err
	}
	short := strings.ToValidUTF8(name[:shownOfName], "") + "…"
	return &rewordedError{strings.ReplaceAll(err.Error(), strconv.Quote(name), strconv.Quote(short)), err}
}

type rewordedError struct {
	text  string
	cause error
}

func (e *rewordedError) Error() string { return e.text }
func (e *rewordedError) Unwrap() error { return e.cause }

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

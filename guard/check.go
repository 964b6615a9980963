package guard

import (
	"context"
	"log/slog"
)

// Check finds out whether the store is fit for locks. Call it once at start-up. It takes a lock with a name of its own and
// reads the server's settings, for which a silent server takes about 10 s unless ctx ends earlier.
//
// It returns the error of the store's check, or nil if the store is not a [Checker]. Each warning, such as one of missing
// persistence, goes to the logger of g's [Log], or else to slog.Default. An invalid Guard returns its [Guard.Err].
//
// If retry.IsPermanent is true for the error, somebody has to change the setup, so exit. That is so for a Redis that
// can evict keys, a database without the schema, and a wrong password, although some of those match [ErrUnavailable].
// Any other error is an outage. Log it and go on, or no replica could start until the store is back.
func (g *Guard) Check(ctx context.Context) error {
	if err := g.Err(); err != nil {
		return err
	}
	checker, ok := As[Checker](g.store)
	if !ok {
		return nil
	}
	found := checker.Diagnose(ctx)
	for _, f := range found {
		if f.Err == nil && f.Advice != "" {
			g.policy.observers.logger().warnOf(ctx, f)
		}
	}
	return found.Err()
}

// logger returns the first [Log] among os, or else one for slog.Default.
func (os observers) logger() *logger {
	for _, o := range os {
		if l, is := o.(*logger); is {
			return l
		}
	}
	return new(logger)
}

func (l *logger) warnOf(ctx context.Context, f Finding) {
	l.write(ctx, slog.LevelWarn, "store needs attention", func() []slog.Attr {
		attrs := []slog.Attr{slog.String("topic", f.Topic), slog.String("finding", f.Text), slog.String("advice", f.Advice)}
		if f.Server != "" {
			attrs = append(attrs, slog.String("server", f.Server))
		}
		return attrs
	})
}

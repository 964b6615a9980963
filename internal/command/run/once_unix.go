//go:build unix

package run

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/command/cli"
)

// oncePer runs the command if its period is not used up. It returns as underLock does.
func (o options) oncePer(name guard.Name, path string, signals <-chan os.Signal, until func() time.Time) (code int, by syscall.Signal) {
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	ready := interrupt(cancel, signals)
	defer ready()
	ran, err := guard.OncePer(ctx, name, o.every, func(work context.Context) error {
		ready() // from now on signals are for the command
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		var err error
		code, by, err = o.execute(lease{name.String(), fence.From(work), work.Done(), until}, path, signals)
		if errors.Is(err, errLeaseEnded) {
			err = fmt.Errorf("the command was terminated because the lease on %q was lost or could not be renewed (it ended with %d)", name, code)
			code, by = cli.Fail(os.Stderr, cli.Lost, "once: %v", err), 0
		}
		return err // It goes into the record of the run.
	})
	if err != nil && (!ran || ctx.Err() != nil) {
		return o.refused(name, err)
	}
	return code, by
}

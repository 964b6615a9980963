package guard

import (
	"cmp"
	"context"
	"fmt"

	"github.com/holdfast-go/holdfast/internal/scope"
)

// Detach returns a context for a task that goes on in the background. It has the values of ctx, such as the
// trace and the user, but not its deadline, cancellation, locks or fencing tokens. So the task can wait for
// a lock that ctx holds, and what happens to its calls does not concern the work of ctx. That work must
// not wait for such a task, or the two wait for each other.
//
// To have [Guard.Shutdown] wait for the task, pass the result to [Guard.Track] before the work of ctx
// returns. That also succeeds while Shutdown waits for this work.
func Detach(ctx context.Context) context.Context {
	return &detached{Context: context.WithoutCancel(ctx), origin: cmp.Or(enclosing(ctx), originOf(ctx))}
}

type detached struct {
	context.Context
	origin *call // may be nil
}

func (d *detached) Value(key any) any {
	switch {
	case key == (originKey{}):
		return d.origin
	case scope.IsKey(key):
		return nil
	}
	return d.Context.Value(key)
}

// String keeps fmt from reading the fields of a running call.
func (d *detached) String() string { return fmt.Sprintf("%v.Detach", d.Context) }

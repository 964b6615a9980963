package guard

import (
	"context"
	"errors"
)

// Checker is a [Store] that can examine its servers. Find it with [As]. Its methods may be called
// concurrently.
type Checker interface {
	// Check returns the [Findings.Err] of Diagnose. Call it at start-up, with a deadline. In a readiness
	// probe it would take all replicas out at once during an outage of the store.
	Check(ctx context.Context) error

	// Diagnose takes, queues for, renews and releases a lock with a name of its own, saves a value and loads
	// it again, and reads the settings that guarantees depend on. What it leaves behind expires.
	Diagnose(ctx context.Context) Findings

	// Address names the servers that are in use now, without credentials and without a request. It is
	// empty if the client does not reveal them. A Guard calls it for each error that reports an outage.
	Address() string
}

// Finding is the result of one test of a server. It is good if it has neither Advice nor Err.
type Finding struct {
	Server string // its address, if the store has several
	Topic  string // connection, version, rights, eviction, persistence, replicas, clock or schema
	Text   string // what was found
	Advice string // what to change, if a guarantee is weaker than it could be or could not be checked
	Err    error  // set if the server is unfit for locks; it matches [ErrUnavailable] or [ErrUnsupported]
}

// Findings is what a [Checker] has found.
type Findings []Finding

// Err joins the errors of all findings. It is nil if there are only warnings.
func (fs Findings) Err() error {
	errs := make([]error, len(fs))
	for i, f := range fs {
		errs[i] = f.Err
	}
	return errors.Join(errs...)
}

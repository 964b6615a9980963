package guard

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/holdfast-go/holdfast/fence"
)

// Saver is a [Store] that can keep one value beside each name. It is for authors of stores and
// tools; programs call [Save] and [Load]. The rules of Store for contexts and errors apply. A
// server that is not set up for values answers with an [ErrUnsupported] that says what to do.
//
// A value is independent of the lease. It blocks nobody, is not shown by an [Inspector], and
// survives Release, Break and the end of the lease. A Saver reports State.Age or [Clock].
type Saver interface {
	// Save checks that l.Owner holds l.Name alone, and in the same atomic step stores v.Value for
	// v.Keep if v.Version is above the stored version. It returns the version that is stored
	// afterwards, or [ErrLost]. An empty Value deletes the value. After any other error the
	// outcome is unknown, and the request may be repeated.
	//
	// The version outlives an expired or deleted value by [VersionTTL], so that a delayed request
	// cannot bring an older one back.
	//
	// For a node of a redlock l.Grace is set. The version then also lasts at least as long as the
	// one that it replaces would have, and an empty l.Owner means to copy v without the check.
	Save(ctx context.Context, l Lease, v Saved) (Version, error)

	// Load returns the newest value of l.Name, never one from a lagging replica. A holder passes its
	// lease, and no write of an earlier holder may take effect afterwards; the store may raise the
	// version to ensure that. Others set only l.Name.
	//
	// A version without a value tells package job that its record was deleted rather than lost. So
	// a store that remembers no write should report the zero version, even if it has raised that.
	Load(ctx context.Context, l Lease) (Saved, error)

	// ListSaved calls each for every name that has a value, in no order and in small steps, until
	// each returns false. A name may come twice.
	ListSaved(ctx context.Context, each func(name string, v Saved) bool) error
}

// JobLister is a [Saver] that finds the records of package job without transferring other values.
// Such a record begins with {"holdfast_runs": and contains "job":{. It is saved for ten years, and a
// store may rely on that to find it.
//
// job.List asks only the outermost Saver for this interface, since a layer may change names or values.
// A layer that overrides ListSaved of an embedded store must therefore override ListJobs too.
type JobLister interface {
	// ListJobs is like ListSaved, but may leave out every value that is not a job record.
	ListJobs(ctx context.Context, each func(name string, v Saved) bool) error
}

// Saved is a value as a [Saver] keeps it.
type Saved struct {
	Value   string        // at most 64 KiB of JSON; empty if there is none
	Version Version       // zero if the store remembers no write
	Keep    time.Duration // how long the value lasts from now, in whole milliseconds
	Time    time.Time     // in answers, also without a value: the store's clock; zero if it has none
}

// Version orders the writes of a saved value.
type Version struct {
	Token fence.Token // of the holder that wrote it
	Count int64       // of that holder's writes
}

// Compare returns -1 if v is older than w, 0 if they are equal, and 1 if v is newer.
func (v Version) Compare(w Version) int {
	return cmp.Or(cmp.Compare(v.Token, w.Token), cmp.Compare(v.Count, w.Count))
}

// VersionTTL is how long a [Saver] remembers the version of a value that is gone. TCP retransmits
// a request for about that long.
const VersionTTL = 15 * time.Minute

// Checker is a [Store] that can examine its servers. Programs call [Guard.Check], and tools find it with [As]. Its
// methods may be called concurrently.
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
	Topic  string // connection, version, rights, eviction, persistence, replicas, clock, schema or encoding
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

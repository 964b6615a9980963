// Package protocol defines the JSON lines that a test and a replica exchange. It imports nothing
// from holdfast, so it is the same for every release.
package protocol

import "time"

// Op is what a request asks for.
type Op string

// The first four call the function of package guard with that name. If their work runs, it
// reports [Event.Entered] and blocks until Leave.
const (
	Do       Op = "do"
	Try      Op = "try"
	OncePer  Op = "once-per"
	Remember Op = "remember"

	Leave   Op = "leave"   // ends the work of the call with the same ID
	Inspect Op = "inspect" // reports the holders and the queue of Name
	Advance Op = "advance" // takes and releases Name with a token of at least Floor
	Migrate Op = "migrate" // applies this release's SQL schemas
	Write   Op = "write"   // passes Grant through the fence on the store's server

	// Increment adds one to the value saved beside Name. Just before its write is sent it reports
	// [Event.Entered] and blocks until Leave.
	Increment Op = "increment"

	// DoObserved is Do with an observer, and reports Outcome.Blocked in [Event.Count].
	DoObserved Op = "do-observed"
)

// Request starts a call. Calls run concurrently.
type Request struct {
	ID   int
	Op   Op
	Name []string // the parts of the lock's name

	Fair, Keep, Shared bool // the options of package guard, as is AtMost
	AtMost             int

	Period time.Duration // for OncePer and Remember
	Value  string        // what the work of Remember returns
	Floor  int64         // for Advance
	Grant  string        // for Write
	Leases bool          // for Write: use sqlfence.Leases
}

// Event reports that the work of a call has begun, or else that the call has returned.
type Event struct {
	ID      int
	Entered bool
	Token   int64
	Grant   string // in the text form that services send to each other

	Error          string
	Value          string   // from Remember
	Count          int      // from Increment: the new value, or 0 if the write was not confirmed; see also DoObserved
	Stale          bool     // from Write: the fence refused the grant
	Holders, Queue []string // from Inspect: the labels of replicas

	RetryIn time.Duration // from Inspect: the time that the first holder or the cool-down has left
}

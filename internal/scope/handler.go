package scope

import "context"

// MaxNames is how many locks one request may name. A client chooses them, and each costs requests to the store.
const MaxNames = 100

// Handler is the context with which a middleware calls guard.Do or guard.All for the handler of a route or gRPC method.
// Unless its Guard has guard.RunToCompletion, such work is cancelled only a minute after this context has ended. If a name
// has an id in an unusual spelling, the work also holds the name with the usual one. The wait limits of all names count
// from the start of the call, and their guard.MaxHold from the start of the work.
//
// Do and All recognize the context itself, and none that is derived from it. So the handler's own calls are ordinary ones.
// guard.ReportEnd recognizes it too, and then reports for the usual spellings as well.
type Handler struct {
	context.Context

	// KeepsDeadline says that the deadline is the server's and not the client's, so it ends the handler on time.
	KeepsDeadline bool

	// IsStream says that the handler streams from the start, and so gets no such minute.
	IsStream bool

	// Streaming is closed once the handler streams to its client, and so has to notice at once when that leaves.
	// It may be nil.
	Streaming <-chan struct{}
}

// Package lockpage is a web page that shows who waits for whom.
//
//	page := lockpage.New(lockpage.Store(store)) // an Observer and an http.Handler
//	locks, err := guard.New(store, guard.Observe(page))
//	debug.Handle("/debug/locks", page)
//
// The page begins with one sentence: which lock looks stuck, whose work goes on without its lock, which job needs
// attention, or that nobody waits. It links to any further problems. Below it are the locks of the last five minutes,
// and one lock in detail behind each name. A search changes only these lists.
// Nothing on the page changes a lock. It shows the command that does.
//
// # Live updates
//
// The page updates itself every second, and keeps the focus, the selection and the scroll position. The Pause button
// stops the updates, but a search still applies at once. A notice says when the page is paused, and also appears in these cases:
//
//   - No update has come for 8 seconds. The notice gives the time of the last one, and the page keeps trying.
//   - The pointer, the keyboard focus or a selection is in a list. Its rows then keep their places, and their figures
//     still change. A row that has left the list is in italics until a new one takes its place.
//   - Text is selected. Its paragraph or row is not updated. The headline is always updated, and a new headline
//     replaces the explanation below it, even if that is selected.
//   - There are 16 viewers already. Each further one gets an update every 4 seconds.
//   - A deploy has brought another version of the page. It has to be reloaded.
//
// An update of a full list takes about 100 KB. On a link that is too slow for that, the page skips updates once it is
// 8 seconds behind.
//
// A hidden tab is not updated and does not count as a viewer. Without HTTP/2, a browser opens only six connections
// to one host, and each visible window of the page uses one. With six of them, further requests to that host wait.
//
// # What the page knows
//
// The page observes the calls of this process, and asks the store about other processes. What it has not
// learned recently it shows as not known, with the reason. So a lock is free only if the store has said so.
//
// "Nobody waits" needs a complete search of the store, and the queue of each held lock from the last 6 seconds.
// Otherwise the headline ends with "in this process". That is always so without [Store], with [HideNames], with
// more than 192 held locks, if the search takes over a second, and if waiters poll, as on Redis without
// pub/sub rights. A lock that another process takes shows after the next search, which is within half a minute.
//
// The store's queue has one entry for a process, and does not say since when. The page therefore gives the time since
// it first saw the process there, as "at least", even if nobody has looked in between. It cannot see calls of other
// processes that have no entry: those behind a holder in their own process, those that cannot reach the store or
// wait out its restart grace, and those that poll although this process can queue.
//
// # When a lock looks stuck
//
// A call or a queued process has waited for 10 seconds, and the holder has had the lock 20 times as long as is
// usual. Of several holders the newest counts. If the store does not report the age of a hold, it counts
// from when the page first saw it. The page learns what is usual from five holds in this process: of the lock, or
// else of its class if this process has used the lock. Until it can judge a lock, the headline says that the lock
// "has waiters", without an alarm.
//
// A standby of [guard.Lead] in this process is no waiting call, and its lock never looks stuck. The store's queue
// cannot tell standbys from other waiters. So on the page of a process that does not call Lead, a leader's lock
// has waiters for as long as others stand by.
//
// # Jobs
//
// With [Store] the page lists the jobs of package job, each with a strip of its last 20 runs. Those
// that are not healthy come first, and make the headline unless a lock or the store is in trouble.
// The table has 50 rows, and the search finds the others. A job's name leads to its history.
// A job that runs again after a failure still needs attention, and shows that failure. The store keeps 256 bytes
// of an error. A longer one ends in an ellipsis, and the page names the process that has the whole text.
//
// For a job of guard.OncePer the page shows who ran it last, when, and whether that run is
// running, has succeeded or has failed, with its error. A run is shown as dead if it has not
// reported for one TTL. Without [Store] only failures in this process are known.
//
// # Who may see it
//
// Only requests from this machine, for a host name of this machine, that have not passed an HTTP proxy.
// kubectl port-forward and ssh -L work as they are. [Allow] decides otherwise.
// Names of locks may contain customer data, see [HideNames].
//
// A proxy is known by a header such as X-Forwarded-For, or by the lack of "Connection: keep-alive", which
// browsers send and proxies remove. So a script has to send that header, unless it uses HTTP/2 with TLS.
//
// A TCP forwarder on the same machine looks like ssh -L, and so does a proxy that adds no header of its own
// and is configured to send that one or to use HTTP/2 with TLS. Behind those, set Allow.
//
// # What it costs
//
// A call costs an allocation and about half a microsecond. 10,000 locks take 7 MB besides
// their names; then one that was idle for long is forgotten.
//
// The store is asked only while somebody looks at the page, and all viewers share the answers. Every 2 seconds the
// page inspects up to 64 locks in turn. It searches the store for held locks every 5 to 30 seconds, depending on what
// that costs. To find jobs, job.List has the store search its saved values: every 5 seconds in a small store or
// after a failure, and every 1 to 5 minutes with 10,000 jobs.
//
// # Commands
//
// The commands that the page shows are quoted for bash, dash, zsh and fish. If the store was passed to
// [Store], they include its prefix or schema, and the address of a Redis without credentials, TLS, Sentinel
// or a Unix socket. For other stores, set HOLDFAST_STORE. On PostgreSQL unlocking is offered as SQL, unless
// the name has a backslash or an invisible character. There are no commands for memstore, zkstore, a store
// of your own, an etcd client with a namespace, or a Redlock whose nodes are not all Redis with the same
// prefix.
package lockpage

// Package lockpage is a web page that shows who waits for whom.
//
//	page := lockpage.New(lockpage.Store(store)) // an Observer and an http.Handler
//	locks, err := guard.New(store, guard.Observe(page))
//	debug.Handle("/debug/locks", page)
//
// The page begins with one sentence: which lock looks stuck, whose work goes on
// without its lock, which job needs attention, or that nobody waits.
// Below it are the locks of the last five
// minutes, and one lock in detail behind each name. Nothing on it changes a lock.
// It shows the command that does.
//
// # When a lock looks stuck
//
// Somebody has waited for 10 seconds, and the holder has had the lock 20 times as long as is
// usual. The page learns what is usual from five holds in this process: of the lock, or else of
// its class. Before that nothing looks stuck, for a leader holds for hours while others stand by.
// A lease of another process never looks stuck if the store does not report its age.
//
// # Jobs
//
// With [Store] the page lists the jobs of package job, each with a strip of its last 20 runs. Those
// that are not healthy come first, and make the headline unless a lock or the store is in trouble.
// The table has 50 rows, and the search finds the others. A job's name leads to its history.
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
// their names; then one that was idle for long is forgotten. The store is asked only while
// somebody looks at the page. To find jobs, job.List has the store search its saved values: every
// 5 seconds in a small store, and every 1 to 5 minutes with 10,000 jobs. All viewers share that scan.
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

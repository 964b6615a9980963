// Package lockpage is a web page that shows who waits for whom.
//
//	page := lockpage.New(lockpage.Store(store)) // an Observer and an http.Handler
//	locks, err := guard.New(store, guard.Observe(page))
//	debug.Handle("/debug/locks", page)
//
// Its headline names the worst problem, or says that nobody waits. Below it are the locks of the last five minutes and the jobs. Nothing on
// the page changes a lock, but it shows the command that does.
//
// # Who may see it
//
// Without [Allow], the page answers only requests from this machine, for one of its host names, that have not passed an HTTP proxy. It
// recognizes a proxy by a header such as X-Forwarded-For, or by the lack of "Connection: keep-alive". So a script has to send the latter,
// unless it uses HTTP/2 with TLS.
//
// A TCP forwarder on the same machine looks like ssh -L, and so exposes the page. So does a proxy that adds no header, and sends keep-alive
// or uses HTTP/2 with TLS. Behind those, set Allow. If names contain customer data, use [HideNames].
//
// # What the page knows
//
// The page observes the calls of this process, and asks the [Store] about others. It shows a lock as free only if the store has recently
// said so. A lock that another process takes appears within half a minute.
//
// "Nobody waits" needs a complete search of the store, and each held lock's queue from the last 6 s. Otherwise the headline ends with "in
// this process". It always does so without Store, with [HideNames], with over 192 held locks, if the search takes over a second, and if
// waiters poll.
//
// The store's queue has one entry for each process, without a time. So the page counts from when it first saw the entry, as "at least". It
// cannot see another process's calls while they wait behind their own holder, wait for the store, or poll.
//
// A lock looks stuck when somebody has waited for 10 s, and the newest holder has had it 20 times as long as usual. If the store reports no
// age, the hold counts from when the page first saw it. The page learns the usual time from five holds in this process, of that lock or
// else of its class. Until then it only says that the lock "has waiters".
//
// A standby of [guard.Lead] in this process does not count as waiting. The queue cannot tell standbys from waiters, so a process that does
// not call Lead shows them as waiters.
//
// The table of jobs has 50 rows, the unhealthy ones first, and the search finds the rest. A job that runs again after a failure still needs
// attention. If its error exceeds 256 bytes, the page names the process that has the whole text. A run of guard.OncePer shows as dead after
// one TTL without a report. Without Store, only its failures in this process show.
//
// # Updates
//
// The page updates itself every second, unless its tab is hidden. A notice appears in these cases:
//
//   - You have paused it, no update has come for 8 s, or a deploy needs a reload.
//   - The pointer, the focus or a selection is in a list. Its rows then keep their places, and one that has left is in italics. Selected
//     text is not updated, except under a new headline.
//   - There are over 16 viewers. Each further one gets an update every 4 s.
//
// An update of a full list takes about 100 KB, and a slow link skips those that are 8 s old. Without HTTP/2, each visible window uses one
// of the browser's six connections to the host.
//
// # What it costs
//
// A call costs an allocation and about half a microsecond. The page remembers 10,000 locks, in 7 MB besides their names.
//
// It asks the store only while somebody looks, and all viewers share the answers. It inspects up to 64 locks every 2 s, and searches for
// held ones every 5 to 30 s. It lists jobs every 5 s in a small store, and every 1 to 5 minutes with 10,000 jobs.
//
// # Commands
//
// The commands are quoted for bash, dash, zsh and fish. They have the store's address only for a Redis without credentials, TLS, Sentinel
// or a Unix socket. Otherwise set HOLDFAST_STORE. On PostgreSQL unlocking is offered as SQL, unless the name has a backslash or an
// invisible character. There are no commands for memstore, zkstore, a custom store, an etcd client with a namespace, or a Redlock whose
// nodes differ in kind or prefix.
package lockpage

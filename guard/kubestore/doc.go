// Package kubestore keeps locks in Kubernetes Leases. It is for leaders and jobs, not for a lock per
// request: each grant, renewal and release is a write to the cluster's etcd. There are no shared
// locks, and waiters are not served in order.
//
//	store, err := kubestore.InCluster("")
//
// guard.Try allows 1 s, in which a new name needs four requests. On a slower link use guard.Wait.
//
// # Clocks
//
// Clients need no synchronized clocks. A process that has seen the last write of a Lease
// counts from then, as client-go does. A process that comes later asks the API server how old that
// write is. The server counts whole seconds, and 2 s are allowed for clocks of API servers that
// differ, so such a process sees a dead holder's lease end up to 4 s late. The clients' clocks matter
// for the last 2 s of a cool-down, and if somebody has cleared the managedFields of a Lease.
//
// A cool-down or a cached result can end up to 2 s late for such a process, and early by as much as the
// clocks differ, up to 2 s or half its length. A term of client-go ends for it up to one more lease and 4 s
// late. After managedFields were cleared, and until the store's next write restores them, it goes by the
// time in the record with a margin of one minute.
//
// Tokens, schedules and the expiry of saved values use the local clock, corrected to within about a second
// of the Date header, or by a dry run if the two differ by more than a few seconds. After a deletion or a
// restore of the cluster's etcd, tokens still rise if more time has passed since the last grant than the
// corrected clocks differ.
//
// # Errors
//
// A wrong token, a rejected certificate, a missing right or namespace, and an admission policy that refuses
// the write or removes the record fail at once if that kind of request has never worked. Otherwise they are
// an outage for two minutes. Reading, creating, updating and listing count separately, but not by Lease.
//
// A full ResourceQuota is an outage for new names only. The store then deletes idle Leases, every 10 s at
// most.
//
// After a 429 the store pauses that kind of request as Retry-After says. Reads, creations and updates, which
// locks need, pause for 2 s at most. Lists, watches and deletions pause for up to a minute.
//
// # Dead connections
//
// If an API server loses power, its connections stay open and silent. The store leaves them if the client
// is built on net/http, which needs no ping settings and may be wrapped and shared:
//
//   - When a request has had no answer for 1 s, the store sends GET /version. Any response ends the check.
//   - After 2 s more, or twice the duration of the previous probe on a slow link, it retires the client's
//     pooled connections with "Connection: close". Other requests on them can finish. It closes one itself
//     if that accepts no data for 5 s.
//   - If a later probe is answered before the first, it closes the first one's connection unless it could
//     retire any, fails its own older requests, and restarts its watches.
//
// A watch also restarts when it has seen no renewal for two thirds of the remaining lease, and at each
// http.Client.Timeout. Over HTTP/1.1 each watch occupies a connection. If dead ones fill MaxConnsPerHost,
// no probe gets a new one, and the store recovers only when a request has reached its limit of 10 s.
//
// # Format
//
//   - The name of the Lease is that of the lock, if Kubernetes accepts it and it does not begin with
//     "holdfast.". Otherwise it is "holdfast." and the first 40 hex digits of its SHA-256.
//   - The annotation holdfast-record is JSON with a format number, the full name, holder, highest token,
//     cool-down and values. A release that does not know the format leaves the Lease alone.
//   - The label holdfast-discard is the Unix time from which the Lease may be deleted, or "never" if
//     another program created it.
//   - holderIdentity is LABEL_holdfast_TOKEN, also during a cool-down, and is empty after a release.
//   - leaseDurationSeconds is the time left, rounded up, plus one, because client-go can miss a second
//     write within one second.
//
// Other labels and annotations are kept. With the first Lease that a process creates, and every 16th after
// it, it deletes up to 64 that have been idle for ten minutes. job.List selects Leases that last for more
// than three years from now or are labeled "never", so it omits a job whose record was last written over
// seven years ago.
//
// # The manual
//
// The manual covers [operation], the Role, the move from client-go's election, and the [guarantees].
//
// [operation]: https://github.com/holdfast-go/holdfast/blob/main/docs/stores/kubernetes.md
// [guarantees]: https://github.com/holdfast-go/holdfast/blob/main/docs/guarantees.md
package kubestore

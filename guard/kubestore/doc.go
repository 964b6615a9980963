// Package kubestore keeps locks in Kubernetes Leases, for leaders and jobs.
//
//	store, err := kubestore.InCluster("")
//
// The [manual] covers the Role, operation, and the move from client-go's election.
//
// A new name needs four requests within the second that guard.Try allows. On a slower link use guard.Wait.
//
// # Clocks
//
// Clients need no synchronized clocks. A process that has seen the last write of a Lease counts from then, as client-go does. A newcomer
// asks the API server how old that write is. The server counts whole seconds, and its replicas may differ by 2 s. So for a newcomer:
//
//   - A dead holder's lease ends up to 4 s late, and a term of client-go up to one more lease after that.
//   - A cool-down or cached result ends up to 2 s late. It ends early by as much as the clients' clocks differ, up to 2 s or half its
//     length.
//   - If somebody has cleared the managedFields, the time in the record applies until the next write, with a margin of one minute.
//
// Tokens, schedules and the expiry of saved values use the local clock. The store corrects it by the Date header to within about a second,
// or by a dry run if the two differ by more than a few seconds.
//
// # Errors
//
// The [rule for refused logins] covers a wrong token or certificate, a missing right or namespace, and an admission policy that refuses the
// write or removes the record. It applies separately to reading, creating, updating and listing.
//
// A full ResourceQuota is an outage for new names only. The store then deletes idle Leases, at most every 10 s. After a 429 it pauses that
// kind of request as Retry-After says: for up to 2 s if locks need it, and otherwise for up to a minute.
//
// # Dead connections
//
// If a request has had no answer for 1 s, the store sends GET /version. If that is silent for 2 s, or twice as long as the previous probe
// took, it retires the connections of a net/http client. Requests of others on them can finish, unless a connection accepts no data for
// 5 s. If a later probe is answered first, the store fails its own older requests and restarts its watches.
//
// A watch also restarts at each http.Client.Timeout, and when it has seen no renewal for two thirds of the remaining lease. Over HTTP/1.1
// each watch occupies a connection. If dead ones fill MaxConnsPerHost, the store recovers only after 10 s.
//
// # Format
//
//   - The Lease has the lock's name, if Kubernetes accepts that and it does not begin with "holdfast.". Otherwise its name is "holdfast."
//     and the first 40 hex digits of the SHA-256.
//   - The annotation holdfast-record is JSON with a format number, the full name, holder, highest token, cool-down and values. A version of
//     holdfast that does not know the format leaves it alone.
//   - The label holdfast-discard is the Unix time from which the Lease may be deleted, or "never" if another program created it.
//   - holderIdentity is LABEL_holdfast_TOKEN, also during a cool-down, and is empty after a release.
//   - leaseDurationSeconds is the time left, rounded up, plus one, because client-go can miss a second write within one second.
//
// Other labels and annotations are kept. With its first new Lease and every 16th, a process deletes up to 64 that have been idle for ten
// minutes. job.List selects Leases that last for three more years or are labeled "never", so it omits a job whose record is over seven
// years old.
//
// [manual]: https://github.com/holdfast-go/holdfast/blob/main/docs/stores/kubernetes.md
// [rule for refused logins]: https://github.com/holdfast-go/holdfast/blob/main/guard/rules.md#a-refused-login-or-right
package kubestore

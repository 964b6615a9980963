// Package casstore makes a store of any server that can compare and swap. You write a [Backend] of five
// methods, and get exclusive locks, fencing tokens, leaders, jobs, cached results, saved values,
// [guard.Inspector] and [guard.Checker]. There are no shared locks, and waiters are not served in order.
//
//	store, err := casstore.New(backend)
//
// Each name has one record. A request reads it, decides in the client, and writes the result if the
// version is unchanged. So exclusion rests on two things that the Store cannot verify at run time: the
// server's versions and its clock. Test both with guardtest.Backend.
//
// The manual says how to [write a backend], and has a complete one to start from. Close the Guard first, then the
// Store, and then the backend's client.
//
// # Common mistakes in a backend
//
//   - Get reads from a replica, as NATS's direct gets and DynamoDB's default reads do.
//   - The version is a counter that starts again after a deletion, or a hash of the data.
//   - Delete compares the version first, and deletes in a second request.
//   - List reads a version and its data in two requests.
//   - Now returns the client's time. If the server gives only whole seconds, return
//     date.Add(min(max(time.Since(date), 0), time.Second)), and add 2 s to the [Skew].
//   - The server keeps a tombstone for each deleted key, as NATS does, and nobody purges those.
//
// # Limits
//
// The store deletes keys that have been idle for ten minutes, up to 12 at a time. A process looks at up to
// 1,024 items of the list when it creates its first key, and then at four more for each. If such a list fails,
// the clean-up pauses for 30 s, and twice as long after each further failure, up to an hour.
// These lists can delay the renewals of very short leases when many processes start together, and short-lived
// processes never get beyond the first 1,024 items.
//
// If the client library sends a release twice and the next holder writes between the two copies, the call returns
// guard.ErrLost although its lease had stood.
//
// A call of the backend that ignores its context is left behind. After 1,024 of those in a row, the store
// tries only one call a second until one returns. guard.Try allows 1 s, in which a new name needs six calls,
// so use guard.Wait on a slower link.
//
// [write a backend]: https://github.com/holdfast-go/holdfast/blob/main/docs/writing-a-store.md
package casstore

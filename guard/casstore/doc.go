// Package casstore makes a store from any server that can compare and swap. You [write a backend] of five methods, and pass it to [New].
// There are no shared locks, and waiters are not served in order.
//
//	store, err := casstore.New(backend)
//
// Each name has one record. A request reads it, decides in the client, and writes the result if the version is unchanged. So exclusion
// rests on the server's versions and its clock, which only guardtest.Backend can verify.
//
// # Common mistakes in a backend
//
//   - Get reads from a replica, as NATS's direct gets and DynamoDB's default reads do.
//   - The version is a counter that restarts after a deletion, or a hash of the data.
//   - Delete compares and deletes in two requests, or List reads a version and its data separately.
//   - Now returns the client's time. If the server gives only whole seconds, return date.Add(min(max(time.Since(date), 0), time.Second)),
//     and add 2 s to the [Skew].
//   - The server keeps a tombstone for each deleted key, as NATS does, and nobody purges those.
//
// # Limits
//
//   - The store deletes keys that have been idle for ten minutes, 12 at a time. A process lists up to 1,024 items when it creates its first
//     key, and four more for each further key. So short-lived processes never get beyond 1,024, and many that start together can delay very
//     short leases. After a failed list the clean-up pauses for 30 s, doubling up to an hour.
//   - If the client library sends a release twice and the next holder writes in between, the call wrongly returns guard.ErrLost.
//   - After 1,024 calls in a row that ignore their context, the store tries only one a second until one returns.
//   - A new name needs six calls within the second that guard.Try allows. On a slower link use guard.Wait.
//
// [write a backend]: https://github.com/holdfast-go/holdfast/blob/main/docs/writing-a-store.md
package casstore

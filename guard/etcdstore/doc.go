// Package etcdstore keeps locks in etcd: 3.5.13 or newer, or 3.4.31 or newer of 3.4. It is a module of its
// own, so that only those who use it build etcd's client.
//
// etcd's shortest lease lasts 1.5 election timeouts, rounded up to seconds: two seconds by default.
// A holder that dies blocks its name for that long even if its TTL is shorter.
//
// The manual covers [operation], including compaction and backups, and the [guarantees] under failures.
//
// # Saved values
//
// A value of [guard.Save], or the record of OncePer, is the key holdfast/saved/NAME. It holds a line
// of JSON with the version and the expiry, followed by the value.
// Unless the value is a job record, that line begins with the field NoJob, for [Store.ListJobs].
// Successive writes share one etcd lease, which removes the key some time after the value has expired.
// A crash or a lost answer during a write can leave an empty etcd lease, which runs out by itself.
//
// # Requests
//
// A lock takes a read and two writes. The read is left out once eight names in a row were free, until one is
// taken or 5 s pass without an acquisition. If an election or a silent member loses a write that had no read, the
// store cancels it by revoking its lease, which costs that lock a few more round trips.
//
// Concurrent writes for different names go as nested transactions of one request, up to 32 at a time, which carries
// the context values of its first caller. Each shared holder has a key and an etcd lease of its own.
//
// A member without a leader refuses the store's requests, which then go to the next member. etcd's client logs a
// warning for each refusal. After 12 refusals, or the client's own 100 for a request about a lease, the request
// waits at a member for the end of the election. A write that may still arrive is never repeated. So writes can fail for the
// second or two in which a member has not noticed that it is cut off. With a password, clientv3.New logs in at any
// member, and can fail at one that is cut off. Call it again then.
//
// etcd cannot filter a range by content, so job.List transfers the names of all saved values, and then
// fetches those without the field NoJob.
//
// # Moving from another store
//
// Tokens on etcd count writes, so a fence that has seen those of Redis or PostgreSQL refuses one write. To avoid that,
// run this once after the last holder on the old store has finished, and release the lease. It raises the later tokens
// of all names, and held locks stay valid.
//
//	lease, err := store.Acquire(ctx, guard.Request{
//		Name: "raise-tokens", Owner: rand.Text()[:22], TTL: time.Minute,
//		Floor: fence.Token(time.Now().Add(time.Minute).UnixMicro()), // The minute covers clock skew.
//	})
//
// # Errors
//
//   - A wrong password, an unknown or missing user and an answer from another gRPC service are permanent at
//     once if the store has never worked. Otherwise they are an outage, and permanent after two minutes
//     without a success.
//   - The same applies to each of four rights: to read and to write, for locks and for saved values. The
//     store does not tell names apart, so one that the role does not cover is an outage while others work.
//   - A rejected certificate and TLS on one side only are permanent if the store has never reached etcd,
//     and otherwise stay an outage. To recognize the second, the store connects to endpoints that have a
//     scheme, at most every five seconds.
//   - A request above the server's limits and a closed client are always permanent.
//
// [operation]: https://github.com/holdfast-go/holdfast/blob/main/docs/stores/etcd.md
// [guarantees]: https://github.com/holdfast-go/holdfast/blob/main/docs/guarantees.md
package etcdstore

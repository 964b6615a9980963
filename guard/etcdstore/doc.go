// Package etcdstore keeps locks in etcd. It is a module of its own, so that only those who use it build etcd's client.
// [Open] returns a Store, which grants no lock on etcd before 3.4.31, or on 3.5.0 to 3.5.12.
//
// etcd's shortest lease lasts 1.5 election timeouts, rounded up to seconds: two seconds by default.
// A holder that dies blocks its name for that long even if its TTL is shorter.
//
// The manual covers [operation], including compaction and backups, and the [guarantees] under failures.
// [The page on the protocol] has the keys, and explains why holders exclude each other and tokens rise.
//
// # Saved values
//
// A value of [guard.Save], or the record of OncePer, is the key holdfast/saved/NAME. It holds a line
// of JSON with the version and the expiry, followed by the value.
// Unless the value is a job record, that line begins with the field NoJob, for [Store.ListJobs].
// Successive writes share one etcd lease, which removes the key some time after the value has expired.
// A crash or a lost answer during a write can leave an empty etcd lease, which runs out by itself.
//
// # Sweeps
//
// Each election restarts all of etcd's leases, so a value that is kept for a week would never be deleted from a cluster
// that is patched weekly. A Store therefore sweeps in the background after 32 new leases for values or cool-downs, at most once a
// second. If it has not swept for a minute, one new lease is enough. A sweep lists four keys for each new lease, from 16 to 256.
// It reads those that were written before the last election, and revokes their leases if they are overdue.
//
// A wrong clock deletes nothing early. Besides the wall clock, the monotonic clocks of the processes must prove that the
// whole lease has passed since the key was written. Only the time between the sweeps of a running process counts, and up to
// a third of that time is lost to rounding. A sweep needs the right to read and write the whole prefix holdfast/, and reports no failure.
//
// The key holdfast/sweep holds JSON with the key at which the next sweep begins, the ages of some revisions, and the
// revision at which the present leader was first seen. Deleting that key only delays the sweeps.
//
// # Requests
//
// A lock takes a read and two writes. The read is left out once eight names in a row were free, until one is
// taken or 5 s pass without an acquisition. If an election or a silent member loses a write that had no read, the
// store cancels it by revoking its lease, which costs that lock a few more round trips. The first lock of a Store also
// asks for the server's version.
//
// If the answer to a read has a lower revision than an earlier answer, the store sends the read through etcd's log.
//
// Concurrent writes for different names go as nested transactions of one request, up to 32 at a time, which carries
// the context values of its first caller. Each shared holder has a key and an etcd lease of its own.
//
// A learner and a member without a leader refuse the store's requests, which then go to the next endpoint. etcd's client logs a
// warning for each refusal. After 12 refusals for lack of a leader, or the client's own 100 for a request about a lease, the request
// waits at a member for the end of the election. A write that may still arrive is never repeated. So writes can fail for the
// second or two in which a member has not noticed that it is cut off. With a password, clientv3.New can fail at a member
// that is cut off, whereas Open passes over it.
//
// The client has one connection to each endpoint. So if an endpoint is a load balancer, keep learners out of it. With a
// password, each stream that a learner refuses costs another login. If the cluster has only one voting member, those logins
// are so frequent that holders with a TTL of a few seconds can lose their locks on a busy server.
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
// [The page on the protocol]: https://github.com/holdfast-go/holdfast/blob/main/guard/etcdstore/protocol.md
// [guarantees]: https://github.com/holdfast-go/holdfast/blob/main/docs/guarantees.md
package etcdstore

// Package zkstore keeps exclusive locks in ZooKeeper. The [manual] covers operation.
//
//	store, err := zkstore.Open(servers, "/holdfast", zkstore.Digest("shop", password))
//
// The store is built on package casstore, whose limits apply too. A lock is a lease with a TTL in a persistent node, so it outlasts the
// loss of a session. Leases and tokens go by the clock of the ensemble's leader; see [Skew].
//
// # Limits
//
//   - A free lock takes a read and two writes, and so does a renewal. A third write follows about once a minute, or each time if a round
//     trip exceeds 100 ms.
//   - A new name needs six round trips within the second that guard.Try allows. On a slower link use guard.Wait.
//   - The watch of a waiter that gave up stays until the node changes, because the client cannot cancel it.
//   - Each name of the last ten minutes has two nodes. A list or a clean-up fetches all names at once, at 44 bytes each, and other requests
//     wait for that. Beyond 23,000 names, zkCli.sh needs a larger jute.maxbuffer.
//   - A list that exceeds zk.WithMaxBufferSize breaks the connection, so the process deletes no idle nodes. Diagnose warns of that.
//   - ZooKeeper forces an election after 2³² transactions, which takes 50 days at 1,000 writes a second.
//
// # Changing the password
//
// An ACL contains a hash of the password, so a new password is a new identity. Changing it needs the admin right on every node. With
// [Digest], or with one user and zk.AuthACL(zk.PermAll):
//
//  1. Give every process a Digest, or a call of AddAuth, for each of the two passwords.
//  2. In zkCli.sh, log in with both and run "setAcl -R /holdfast auth::cdrwa". Repeat it if a node changes meanwhile.
//  3. Restart the processes with only the new password, since a connection cannot drop one. Then repeat step 2 with only the new one.
//
// With zk.DigestACL, first add the new identity to the ACL of all processes. Then run "setAcl -R" with the whole list, and only then log in
// as the new identity. Remove the old identity in the same order.
//
// # Errors
//
// ZooKeeper accepts any password, so a wrong one shows as a missing right. The [rule for refused logins] covers that, a missing root and a
// closed connection.
//
// A read-only server drops this client without a reason. So after 300 ms without a session the store asks it with the command isro, over
// plain TCP and at most once a second. If that fails, the error only says that there is no connection.
//
// # Format
//
// The root has these nodes:
//
//   - clock is empty. A write to it yields the leader's time, and proves that the server is up to date.
//   - Each lock has a node, named by the first 40 hex digits of its SHA-256. It holds the name of its child, a line break, and JSON with a
//     format number, the full name, holder, highest token, cool-down and values. A version of holdfast that does not know the format leaves
//     it alone.
//   - That child is empty and has a random name. Each write checks it in the same transaction, so an old version fails even after the node
//     was created again. Every 1,024th write replaces it, since ZooKeeper's versions wrap around.
//
// [manual]: https://github.com/holdfast-go/holdfast/blob/main/docs/stores/zookeeper.md
// [rule for refused logins]: https://github.com/holdfast-go/holdfast/blob/main/guard/rules.md#a-refused-login-or-right
package zkstore

// Package zkstore keeps locks in ZooKeeper. It offers what package casstore does: there are no shared locks,
// and waiters are not served in order.
//
//	store, err := zkstore.Open(servers, "/holdfast", zkstore.Digest("shop", password))
//
// A lock is a lease with a TTL in a persistent node. It outlasts the loss of a session, and it does not
// exclude Curator's locks or those of zk.NewLock. Leases end by the clock of the ensemble's leader, so the
// members' clocks must agree within the [Skew].
//
// The manual covers [operation] and the [guarantees].
//
// # Requests
//
// A free lock takes a read and two writes. A third write follows about once a minute, or each time if a
// round trip exceeds 100 ms. A new name takes two writes and a read more, and a renewal a read and two
// writes. A list reads every node, about 64 KiB at a time.
//
// Tokens come from the leader's clock, and rise whatever it does while a name's node exists. A node is
// deleted once it has been idle for ten minutes. A cool-down or a saved value can end early or late by as
// much as the members' clocks differ.
//
// # Limits
//
//   - guard.Try allows 1 s, in which a new name needs six round trips. On a slower link use guard.Wait.
//   - The watch of a waiter that gave up stays until the node next changes, because the client cannot cancel it.
//   - Each name of the last ten minutes has two nodes. A list or a clean-up fetches all names at once, at 44 bytes each,
//     and other requests wait for that. Beyond 23,000 names, zkCli.sh needs a larger jute.maxbuffer.
//   - A list that exceeds zk.WithMaxBufferSize breaks the connection, so the process deletes no idle nodes. Until the limit
//     is raised, the clean-up tries less and less often, down to once an hour, and Diagnose warns.
//   - ZooKeeper forces an election after 2³² transactions, which takes 50 days at 1,000 writes a second.
//
// # Changing the password
//
// An ACL contains a hash of the password, so a new password is a new identity. Changing it needs the admin right on
// every node, which zk.PermAll includes. With [Digest], or with one user and zk.AuthACL(zk.PermAll):
//
//  1. Give every process a Digest, or a call of AddAuth, for each of the two passwords, so that new nodes are given to both.
//  2. In zkCli.sh, log in with both and run "setAcl -R /holdfast auth::cdrwa". Repeat it if a node changes under it.
//  3. Restart the processes with only the new password, since a connection cannot drop one. Then repeat step 2 with
//     only the new one.
//
// With zk.DigestACL, first add the new identity to the ACL of all processes. Then run "setAcl -R" with the whole list,
// and only then log in as the new identity. Remove the old identity in the same order.
//
// # Errors
//
// ZooKeeper accepts any password, so a wrong one shows as a missing right. That, a missing root and a closed
// connection fail at once if the request has never worked, and are otherwise an outage for two minutes.
//
// A read-only server drops this client without a reason. So after 300 ms without a session the store sends
// it the command isro, at most once a second and on a plain TCP connection of its own. Where that cannot
// reach the server, the error only says that there is no connection.
//
// # Format
//
// The root has these nodes:
//
//   - clock is empty. A write to it tells the leader's time, and proves that the server is up to date.
//   - Each name has a node that is called by the first 40 hex digits of its SHA-256. It holds the name of
//     its child, a line break, and JSON with a format number, the full name, holder, highest token,
//     cool-down and values. A release that does not know the format leaves the node alone.
//   - That child is empty and has a random name. Each write checks it in the same transaction, so an old
//     version fails even after the node was deleted and created again. Every 1,024th write replaces it,
//     since ZooKeeper's versions wrap around.
//
// [operation]: https://github.com/holdfast-go/holdfast/blob/main/docs/stores/zookeeper.md
// [guarantees]: https://github.com/holdfast-go/holdfast/blob/main/docs/guarantees.md
package zkstore

// Package redlock makes one lock of several independent Redis servers, its nodes, by the Redlock
// algorithm with fencing tokens. A lease takes one round:
//
//  1. Propose a token that is a little ahead of the nodes' clocks.
//  2. Ask all nodes at once. A node on which the name is free grants the proposal, or a higher token if
//     its clock or its last token requires that.
//  3. Count the answers until a majority has granted the same token. If a majority has granted different
//     ones, write the highest back to it.
//  4. Check the time. The TTL counts from before step 2, and a lease that has run out is not returned.
//  5. Without a lease, undo the round: release on each node that has granted, or may still grant. The next
//     round has a new owner, so that no late request of this one can touch it.
//
// A renewal or a release also asks all nodes, and returns once a majority has confirmed it. A renewal then
// repairs the nodes that have lost the lease. Any two majorities share a node, which is why there is one
// holder. [New] says what that needs of clocks and restarts.
//
// The file round.go has these steps from top to bottom.
//
// # Why tokens rise
//
// A grant owns 64 consecutive tokens, and its token is the first of them. Each node remembers the highest token so
// far, and grants at least 64 more. No two grants share a token, and a grant's tokens are above those of every grant
// that had ended before it was requested. The argument holds for any number of nodes and rounds.
//
// Take a grant with the token t. On each node of some majority, its owner held the name for an interval that began
// with a token of at most t, and in which the node's highest token reached t. These are the nodes that granted t, or
// those that stored it in the write-back. So a write-back must not count a node that has another owner by then, or
// that has a higher token: a second copy of the request may have begun another interval there. And the holder must
// not get t before the write-back is confirmed.
//
// The majorities of two grants share a node, on which one of the two intervals came first. Let it be that of t. When
// the other began, the node's highest token was at least t, so the node granted at least t + 64, and the token of the
// other grant is at least that. A grant that had ended before the other was requested came first on every such node.
//
// Nothing in this depends on time. A node may end a lease at any moment, a request may arrive late or never, and an
// answer may be lost. But the shared node has to remember t. If it does not, its clock takes the place of its memory,
// since a node grants no token below its time in µs:
//
//   - A node of redisstore forgets t once its clock is a minute past t. Tokens still rise unless that clock is then
//     set back by a minute or more.
//   - A node that has lost its data grants nothing during its restart grace. Tokens still rise if t was ahead of
//     its clock by less than that grace.
//
// # The order of requests
//
// A call returns while slower nodes are still being asked. On each node, an acquire therefore waits for the
// earlier releases of its name, a renewal or a release waits for its own acquire, and a Break waits for all of these.
// The requests to the other nodes do not wait. An acquire that is still waiting when a majority has released its lease
// is never sent.
//
// The wait ends after four of the node's recent round trips, or after 50 ms if that is longer. An acquire waits for at
// most a quarter of the time that it can spare, and not at all on a node that is failing. The order has these limits:
//
//   - A release that takes longer, or that has failed and is being repeated, can be overtaken. The node then lacks
//     the next lease until a renewal repairs it. It does not make a lost lease read [guard.LostTaken].
//   - The order holds among the calls on one result of New. A late release of another process can still make a
//     lost lease read LostTaken.
//   - If this process has just released a name, a distant node gets the next acquire up to one round trip later. That
//     slows a round that needs this node for its majority, as the rounds of polling waiters often do.
//   - A node that gets an acquire more than 5 ms later than the majority grants a higher token, which the first renewal
//     repairs. If another node fails before that, Inspect may find no majority for the holder.
//
// So if a process takes a name again within one round trip to a distant node, the holder's first Load takes six round
// trips instead of three.
//
// # Slow links and failed nodes
//
// With one node down, a lock can take two round trips to the farthest node of the majority. [guard.Try] and
// httpguard.Idempotent allow a second for that. So they can fail with round trips of 500 ms, from about 350 ms under
// load, and sooner while connections are being opened. A wrong password is a permanent error only once it is so on a
// majority.
//
// Calls of Try that ask at once can split the remaining nodes. They then give the failed node four of its usual round
// trips, or 50 ms, undo their rounds, and let the first node in the list decide. So list the nodes in the same order
// in every process. This has two limits:
//
//   - It can take more than ten round trips. If these last about 50 ms or longer, all calls may run out of
//     time, above all just after the failure.
//   - A lease that a crash has left on a minority looks like a rival for its first 250 ms, or eight round trips. A
//     call that needs an unusually slow node to get past it loses that time.
//
// # The queue
//
// A refused waiter joins the queues of all nodes with one time of arrival, and asks again when a majority
// has notified it. A lease still takes the grants of a majority, so exclusion and tokens do not depend on the queue.
//
// A waiter also asks every 200 ms, which keeps its entries alive and makes up for a lost notification.
//
// A process queues if [guard.As] finds a redisstore in every node, and a majority lets it subscribe and publish.
// Otherwise it polls. A node that sees such a process beside queued waiters
// closes the queue of that name for a minute, and everybody polls. Waiters also poll during a cool-down of more
// than a second, and while the nodes cannot store a position. The order has these limits:
//
//   - Arrivals are dated by the nodes' clocks, which a process knows to within a round trip. Waiters that arrive
//     that close together may change positions.
//   - The clocks may differ or be set. A waiter corrects an error of more than 100 ms with its next request.
//     But processes that reach different nodes can pass each other by the difference of those clocks.
//   - A waiter that does not claim its turn within 300 ms may be passed. It regains its position when it asks again.
//   - A process that polls can starve if its pauses last longer than a minute, or if it lacks the right to write
//     the queue's keys while others have it.
//   - A node that has refused the holder keeps its entry until the release, or for 2 s. Inspect lists only
//     as many waiters as a majority has.
//
// A node that is much farther away than the others often refuses the next holder, because the release has not
// reached it yet. It gets the lease 250 ms after a grant from the queue, and otherwise at the first renewal. If
// another node fails before that, the lease can end with its TTL.
//
// # Data that outlives a lease
//
// The restart grace protects leases only. Saved values, cool-downs and the results of
// [guard.Remember] are written to all nodes, count once a majority has them, and are copied to the
// nodes that lack them whenever they are read. For that, the other nodes get 250 ms more than the
// majority; one that misses this is not waited for until it answers again.
//
//   - Without data loss, saved values stay readable and cool-downs stay in force with any minority
//     of unreachable nodes.
//   - A result is returned only if a majority of all nodes answers with it. If fewer do, and the
//     name cannot be granted without the unreachable nodes, only these can tell a valid result from
//     one that was dropped or never confirmed. Remember then returns [guard.ErrUnavailable] without
//     running its function, until they are back or the result has expired. To accept a second run instead,
//     run "holdfast unlock" on the node that has the result.
//   - A saved value survives as long as one node that has it answers each read in time. If all
//     that have it are empty or unreachable, a read returns an older value or none.
//   - A cool-down or a result survives as long as a majority has it. Nodes of redisstore and
//     memstore get it back from the first call for its name after their restart grace.
//   - The reservation of a running [guard.OncePer] is on every node that answers in time before
//     its work begins. It is repaired by its runner's renewals, so not after the runner has died.
//     The runner relies on it for redisstore.MaxTTL at a time: a longer outage of the majority
//     cancels the work.
//
// So a rolling restart of nodes without persistence loses what nobody reads between the restarts.
// Give the nodes an append-only file if that matters.
//
// A [guard.Save] that failed may have reached some nodes. Its value may appear until the next holder
// has loaded or saved, and not afterwards. Once any reader has got a value, none gets an older one.
// Both hold only while no node loses data. A node that is unreachable until 15 minutes after a value
// has expired or was deleted can also bring an older state back.
//
// Each node counts a value's time from when it received it. If a write reached one of them late, the value
// can be missing for one read and back for the next, for as long as that delay.
//
// Save and a Load without the lock take two round trips, and a Load by the holder three. Copying a value to
// a node that lacks it takes one more. The holder's first Load takes six if a node is unreachable, lacks
// the lease or has another value. It then writes the value back, and announces that in the key
// lock:{NAME%seal}:saved, which expires 15 minutes after that value would. A reader that finds an
// unfinished write-back completes it. The count in the version of a write-back is above 2^52, and above
// 1.5 * 2^52 if the name had neither a value nor a deletion. Load reports the latter as the zero version.
package redlock

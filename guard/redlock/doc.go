// Package redlock makes one store from several independent Redis servers, its nodes, by the Redlock algorithm with fencing tokens. A lease
// is valid while a majority has it. [New] returns the store, and the [manual] covers operation. [round.go] has the algorithm, and proves
// that tokens rise.
//
// # Slow links and failed nodes
//
// With one node down, a lock can take two round trips to the farthest node of the majority. [guard.Try] and httpguard.Idempotent allow a
// second for that. So they can fail with round trips of 500 ms, from about 350 ms under load, and sooner while connections are being
// opened. A wrong password is a permanent error only if a majority refuses it.
//
// Concurrent calls of Try can split the remaining nodes. The first node in the list then decides, which can take over ten round trips. If
// these last 50 ms or longer, all calls may run out of time, above all just after the failure. A lease that a crash has left on a minority
// can delay calls during its own first 250 ms, or eight round trips.
//
// # A distant node
//
// A call returns while slower nodes are still being asked. So on each node, a request waits for this process's earlier ones for its name,
// for up to four round trips, or 50 ms if that is longer. These limits remain:
//
//   - A slower release can be overtaken, and the node then lacks the next lease until a renewal repairs it. A late release of another
//     process can give a lost lease the reason [guard.LostTaken].
//   - Just after a release, a distant node gets the next request up to one round trip later. That slows a round that needs this node, and
//     the holder's first Load.
//   - A node that gets a request over 5 ms later than the majority grants a higher token, which the first renewal repairs. If another node
//     fails before that, Inspect may find no holder.
//   - A distant node often refuses the next holder, because the release has not reached it yet. It gets the lease 250 ms after a grant from
//     the queue, and otherwise at the first renewal. If another node fails before that, the lease can end with its TTL.
//
// # The queue
//
// A waiter joins the queues of all nodes with one time of arrival. It asks again when a majority has notified it, and every 200 ms.
// Exclusion and tokens do not depend on the queue.
//
// A process queues if [guard.As] finds a redisstore in every node, and a majority lets it subscribe and publish. Otherwise it polls, and
// makes all waiters for that name poll for a minute. Waiters also poll during a cool-down of over a second, and while the nodes cannot
// store a position. The order has these limits:
//
//   - Waiters that arrive within a round trip may change positions. Those that reach different nodes can pass each other by the difference
//     of their clocks. A waiter corrects a jump of over 100 ms with its next request.
//   - A waiter that does not claim its turn within 300 ms may be passed, until it asks again.
//   - A process that polls can starve if it pauses for over a minute, or if only others may write the queue's keys.
//   - A node that has refused the holder lists it as a waiter for up to 2 s, so Inspect lists only as many waiters as a majority has.
//
// # Data that outlives a lease
//
// The restart grace protects only leases. Saved values, cool-downs and cached results are written to all nodes, and count once a majority
// has them. A read copies them to the nodes that lack them and answer within 250 ms of the majority. Without data loss, values and
// cool-downs outlast any minority of unreachable nodes. But a rolling restart without an append-only file loses what nobody reads in
// between.
//
//   - A saved value survives while one node that has it answers each read in time. Otherwise a read returns an older value or none.
//   - A cool-down or a result survives while a majority has it. A restarted Redis gets it back from the first call after its restart grace.
//   - If only a minority answers with a result, and the name cannot be granted without the unreachable nodes, nobody knows whether the
//     result is valid. [guard.Remember] then returns [guard.ErrUnavailable] until they are back or the result expires. To accept a second
//     run instead, run "holdfast unlock" on the node that has the result.
//   - The reservation of a running [guard.OncePer] is repaired only by its runner's renewals.
//   - The value of a failed [guard.Save] may appear until the next holder has loaded or saved. Once any reader has got a value, none gets
//     an older one. Neither rule holds if a node loses data, or is unreachable until 15 minutes after a value has expired or was deleted.
//   - Each node counts a value's time from when it received it. So at its end, a value that reached one node late can vanish and reappear.
//
// Save and Load take two round trips, a holder's Load three, and copying a value one more. The holder's first Load takes six if a node is
// unreachable, lacks the lease or has another value. It then writes the value back, and announces that in the key lock:{NAME%seal}:saved,
// which expires 15 minutes after the value. The count in that write's version is above 2^52. It is above 1.5 * 2^52 if the name had neither
// a value nor a deletion, which Load reports as the zero version.
//
// [manual]: https://github.com/holdfast-go/holdfast/blob/main/docs/stores/redlock.md
// [round.go]: https://github.com/holdfast-go/holdfast/blob/main/guard/redlock/round.go
package redlock

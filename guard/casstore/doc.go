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
// The manual has [a complete backend].
//
// [a complete backend]: https://github.com/holdfast-go/holdfast/blob/main/docs/writing-a-store.md
package casstore

// Package etcdstore keeps locks in etcd.
//
//	store, err := etcdstore.Open(clientv3.Config{Endpoints: endpoints})
//
// The [manual] covers versions and operation, and [protocol.md] has the keys and explains why holders exclude each other.
//
// # Limits
//
//   - etcd's shortest lease lasts 1.5 election timeouts, rounded up to seconds, so two seconds by default. A dead holder blocks its name
//     that long even if its TTL is shorter.
//   - A lock takes two writes, and a read unless the last eight names were free. The first lock also asks for the server's version. Up to
//     32 concurrent writes share a request, which carries the context values of its first caller.
//   - Elections restart etcd's leases, so a Store sweeps expired values in the background. That needs the right to read and write all of
//     holdfast/, and reports no failure.
//   - A learner or a member without a leader refuses requests, which go to the next endpoint. etcd's client logs each refusal. A write that
//     may still arrive is never repeated, so writes can fail for the second or two until a member notices that it is cut off. With a
//     password, clientv3.New can fail at such a member, but Open skips it.
//   - Keep learners out of a load balancer, since the client has only one connection to it. With a password, each stream that a learner
//     refuses costs a login. With one busy voting member, those logins can cost locks whose TTL is a few seconds.
//
// # Moving from another store
//
// Tokens on etcd count writes, so a fence that has seen those of Redis or PostgreSQL refuses one write. To avoid that, run this once after
// the last holder on the old store has finished, and release the lease. Held locks stay valid.
//
//	lease, err := store.Acquire(ctx, guard.Request{
//		Name: "raise-tokens", Owner: rand.Text()[:22], TTL: time.Minute,
//		Floor: fence.Token(time.Now().Add(time.Minute).UnixMicro()), // The minute covers clock skew.
//	})
//
// # Errors
//
// The [rule for refused logins] covers a wrong password or user, and an answer from another gRPC service. It applies separately to reading
// and writing, of locks and of saved values, but not to each name. So a name that the role does not cover is an outage while others work.
//
// A rejected certificate and TLS on one side only are permanent errors if the store has never reached etcd, and otherwise an outage. To
// recognize the second, the store connects to endpoints that have a scheme, at most every 5 s. An oversized request and a closed client are
// always permanent.
//
// [manual]: https://github.com/holdfast-go/holdfast/blob/main/docs/stores/etcd.md
// [protocol.md]: https://github.com/holdfast-go/holdfast/blob/main/guard/etcdstore/protocol.md
// [rule for refused logins]: https://github.com/holdfast-go/holdfast/blob/main/guard/rules.md#a-refused-login-or-right
package etcdstore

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
// A value of [guard.Save], or the record of OncePer, is the key holdfast/saved/NAME, which older
// releases ignore. It holds a line of JSON with the version and the expiry, followed by the value.
// Unless the value is a job record, that line begins with the field NoJob, for [Store.ListJobs].
// Successive writes share one etcd lease, which removes the key some time after the value has expired.
// A crash or a lost answer during a write can leave an empty etcd lease, which runs out by itself.
//
// [operation]: https://github.com/holdfast-go/holdfast/blob/main/docs/stores/etcd.md
// [guarantees]: https://github.com/holdfast-go/holdfast/blob/main/docs/guarantees.md
package etcdstore

// Package pgstore keeps locks in a table of PostgreSQL 14 or newer. Run the SQL of [Schema] once, import pgx's stdlib or lib/pq, and open
// the store.
//
//	store, err := pgstore.Open("pgx", url)
//
// The [manual] covers operation, and [schema.md] follows a lock through its functions.
//
// # Limits
//
//   - A release without a cool-down does not wait for the disk. If a crash loses it, the name stays taken until its lease expires.
//   - After a second without an answer the store checks its connections, and replaces them once a new one works. If only one was silently
//     dropped, its statement takes 10 s, and can fail a Try or a shorter wait.
//   - A login has 12 s whatever its caller's deadline is, and its connection serves the next call. A statement whose caller has left gets
//     another second, because cancelling it would cost its connection.
//   - The SQL function holdfast_break ends all permits of a shared lock if it gets the token in the table. [Store.Inspect] has a token for
//     each.
//   - After pg_cancel_backend, a synchronous standby may lack a confirmed write. So the store repeats a replicated grant, renewal or save
//     that took 200 ms or more. That does not cover an earlier cancel, two in a row, or the release that starts a cool-down.
//
// # Failover
//
// The store tells servers apart by their start time. When another writable server answers on a new connection, the store refuses the
// answers of older connections, and fails the statements that hang there. lib/pq keeps their sockets until the server ends the sessions.
// While a write has taken over a second, the store looks for a new primary every 3 s.
//
// It does not return to a former primary within a second of the move, or within a minute of a commit on the new one, unless the former
// commits a write. A process that has never heard from the former primary cannot tell it from a new one.
//
// # Errors
//
// The [rule for refused logins] covers a login, an unknown database, and a missing right, table, function or schema. It applies separately
// to exclusive locks, shared locks, Save, Load, Break and each kind of list.
//
// A TLS error, a bad parameter and a database that PgBouncer does not know are permanent errors until a statement has succeeded, and
// afterwards an outage. Two errors are always an outage: a refusal of PgBouncer's own login, which looks like a server that is down, and a
// certificate that lib/pq rejects under [OpenConnector].
//
// [manual]: https://github.com/holdfast-go/holdfast/blob/main/docs/stores/postgresql.md
// [schema.md]: https://github.com/holdfast-go/holdfast/blob/main/guard/pgstore/schema.md
// [rule for refused logins]: https://github.com/holdfast-go/holdfast/blob/main/guard/rules.md#a-refused-login-or-right
package pgstore

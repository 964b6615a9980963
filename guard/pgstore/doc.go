// Package pgstore keeps locks in a table of PostgreSQL 14 or newer, through database/sql and the
// driver that the program has already.
//
//	import _ "github.com/jackc/pgx/v5/stdlib" // or github.com/lib/pq, which is called "postgres"
//
//	// The store opens connections of its own. If it shared those of the work, its
//	// renewals could get none, and locks would be lost.
//	store, err := pgstore.Open("pgx", url)
//	if err != nil {
//		return err
//	}
//	defer store.Close()
//	locks, err := guard.New(store)
//
// Run the SQL that [Schema] returns in a migration first. Behind PgBouncer, give the store a pool
// that the work does not use.
//
// The manual covers [migration and operation], and the [guarantees] after a crash or a failover.
// [The page on the schema] follows a lock through its functions.
//
// # Saved values
//
// The values of [guard.Save] and the records of [guard.OncePer] are rows of the table holdfast_saved.
// They are as durable as grants, and are loaded from a writable primary only. Later writes delete
// expired rows.
//
// # Limits
//
//   - A release without a cool-down does not wait for the disk. If a crash loses it, the name stays taken until its
//     lease expires.
//   - A statement on a connection that the network has silently dropped can take 10 s. It can fail guard.Try, or a call
//     with a shorter wait, with guard.ErrUnavailable.
//   - The SQL function holdfast_break ends all permits of a shared lock if it gets the token in the table. [Store.Inspect]
//     has a token for each of them.
//   - If pg_cancel_backend interrupts the wait for a synchronous standby, PostgreSQL reports success although the standby
//     may lack the write. The store therefore repeats a replicated grant, renewal or save that took 200 ms or more. That
//     does not cover an earlier cancel, two in a row, or the release that starts a cool-down.
//
// # Errors
//
//   - A refused login, an unknown database and a missing right to connect are permanent at once if no
//     statement has succeeded. Otherwise they are an outage, and permanent after two minutes without a
//     success.
//   - The same applies to a missing right, table, function or schema, but for each operation: an exclusive
//     lock with its renewals and release, a shared one, Save, Load, Break and each kind of listing.
//   - A TLS error, a bad parameter and a database that PgBouncer does not know are permanent if no
//     statement has succeeded, and otherwise stay an outage.
//   - A refusal of PgBouncer's own login stays an outage, since PgBouncer reports it like a server that is
//     down. So does a certificate that lib/pq rejects under [OpenConnector].
//
// A statement whose caller has left gets another second to finish, because cancelling it would cost its
// connection.
//
// # Connecting
//
// After a second without an answer the store checks its connections, and replaces them as soon as a new one works. A
// statement that is in flight on a silent connection ends then, or after 10 s if the others work.
//
// A login has 12 s, whatever its caller's deadline is, and its connection serves the next call. While logins
// take more than 3 s, the store tries another every 3 s, in case they lead to a machine that is off. If that one
// succeeds, the store gives up the slow ones and starts them again. After a login has run out of time, the store
// tries one with a limit of three minutes, in case all are that slow.
//
// # Failover
//
// The store tells servers apart by their start time, which each answer includes. When another writable server answers on a new
// connection, the store closes its older connections and refuses their answers, and the Guard renews its leases. A statement that
// hangs on the former primary then fails with guard.ErrUnavailable. While a write has taken more than a second, the store opens a
// connection to see where it leads, closes it, and repeats that after 3 s. A slow link can cause such checks too.
//
// New connections may lead back to a server that the store has left. Its answers are then refused for a second after the move, and
// for a minute after each of the store's commits on the new primary. That ends early if the former primary commits a grant, a
// renewal or a value. A process that has never heard from the former primary cannot tell it from a new one.
//
// lib/pq keeps the socket of a commit that hangs on a former primary, until the server ends that session.
//
// [migration and operation]: https://github.com/holdfast-go/holdfast/blob/main/docs/stores/postgresql.md
// [guarantees]: https://github.com/holdfast-go/holdfast/blob/main/docs/guarantees.md
// [The page on the schema]: https://github.com/holdfast-go/holdfast/blob/main/guard/pgstore/schema.md
package pgstore

// Package mysqlstore keeps locks in one table of MySQL or MariaDB, through database/sql. It supports
// every kind of lock, saved values and jobs.
//
//	store, err := mysqlstore.Open("mysql", "app:password@tcp(db:3306)/shop")
//
// Run [Migrate] first. Each statement commits by itself, so a client that freezes
// holds no row lock. The manual covers [operation] and the [guarantees] under failures.
//
// # Requests
//
// A request reads the row, and writes it if its version is unchanged. Otherwise it goes to the row's inbox,
// and the next writer applies it. The inbox takes 16 requests, or 32 from holders, and others try again,
// waiters after a pause. A free lock costs three statements, a new name five, and a renewal two. The time zone
// of the connections does not matter, nor does any character set that extends ASCII. Each connection sets its own
// lock_wait_timeout and innodb_lock_wait_timeout to 4 s. At the server's limit of connections the store
// shares those that it has.
//
// # Errors
//
// A wrong database, password or parameter fails the first call at once, and with [Open] a wrong certificate.
// So does a right that
// the store has never used successfully: without the table, SELECT, INSERT or UPDATE, a new store returns
// guard.ErrUnsupported. What has worked and is then refused is an outage for two minutes. TLS errors of a
// store that has worked stay an outage.
//
// With TLS 1.3 the driver reports a rejected client certificate only as "invalid connection", and logs the
// reason. A store that has never worked then connects to the DSN's TCP address. The error is permanent if a
// server or proxy greets it twice and still closes three logins. With [OpenConnector] or a custom network
// it stays an outage.
//
// # Format
//
// The table holdfast has these columns:
//
//   - name is the name, as bytes, so case, accents and trailing spaces count.
//   - version is a random text that changes with each write, so it does not repeat after a deletion.
//   - record is JSON with "format":1, the holders, queue, cool-down, highest token and saved value.
//   - inbox has lines of JSON: the calls that have lost a race, and the receipts of the last 10 s.
//   - reserved, priority and departed are used only before the migration that adds inbox, or beside
//     processes that ignore it.
//   - discard is when the row may be deleted, in microseconds since 1970 in UTC.
//
// A release that does not know a record's format lists the name as taken, returns guard.ErrUnsupported for
// it, and never overwrites it.
//
// [operation]: https://github.com/holdfast-go/holdfast/blob/main/docs/stores/mysql.md
// [guarantees]: https://github.com/holdfast-go/holdfast/blob/main/docs/guarantees.md
package mysqlstore

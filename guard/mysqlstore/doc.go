// Package mysqlstore keeps locks in one table of MySQL or MariaDB. Run [Migrate] once, and open the store. The [manual] covers operation.
//
//	store, err := mysqlstore.Open("mysql", "app:password@tcp(db:3306)/shop")
//
// Each statement commits by itself, so a client that freezes holds no row lock. A free lock costs three statements, and a renewal two. Some
// new names cost two more, and every 16th starts a sweep of idle rows. The connections may have any time zone, and any character set that
// extends ASCII. The store sets their lock_wait_timeout and innodb_lock_wait_timeout to 4 s.
//
// Behind a wrapper of the driver, such as otelsql, stored values are sent as arguments, so that they stay out of spans. Add
// interpolateParams=true then. Otherwise each write of a name with a value needs a second round trip, and room in max_prepared_stmt_count.
// otelsql then records a driver.ErrSkip, and Try fails beyond round trips of about 300 ms.
//
// # Connections
//
// After a second without an answer the store replaces its idle connections. A statement on a silently dropped connection takes 10 s, and
// can fail a Try or a shorter wait. A login has 12 s whatever its caller's deadline is, and its connection serves the next call. At the
// server's limit of connections the store shares those that it has.
//
// The server blocks a host after 100 broken handshakes in a row (max_connect_errors), from all its programs together. So after a TLS error,
// logins pause for 0.5 s, doubling up to two minutes. The error of a callback in a tls.Config counts only if it comes from crypto/tls or
// crypto/x509. During the pause, calls that need a connection get the TLS error. A store thus breaks off fewer than 50 handshakes an hour.
//
// # Failover
//
// The store tells servers apart by their server_id. When another writable server answers on a new connection, the store refuses the answers
// of older connections, and fails the statements that hang there. After a write has taken over a second, it looks for a new primary every
// 3 s for a minute. It does not return to a former primary within a second of the move or of a commit, unless the present one is read-only.
//
// The server keeps the session of a commit that waits for a semi-synchronous replica, even if its client has left. So while no replica
// confirms anything, the store does not replace such connections, and reads can fail for lack of one.
//
// # Many processes on one name
//
// A request reads the row, and writes it if its version is unchanged. Otherwise it goes to the row's inbox, and the next writer applies it.
// Waiters write only to join the queue and to keep their position. The first one polls every 1 to 100 ms, and the others less often.
//
//   - The queue takes 64 processes, and a name 1,000 shared holders. Other processes poll in no order, and can starve. Each write carries
//     all holders, so raise the TTL if there are hundreds.
//   - If over 16 processes compete, or writes queue for over 150 ms, one that loses a write pauses for up to 10 s before it joins. Later
//     arrivals may pass it, but it takes the lock if nobody else wants it.
//   - Processes that ask at the same moment each send a write, which delays the holder's requests. Unless the TTL lasts for five commits
//     for each of them, the first holder can lose its lease, or its release can fail.
//   - A killed waiter keeps its turn for 300 ms plus a margin of at most 5 s. The margin is eight round trips, or twice the time of its
//     last write if that is longer. Many that are killed together block the name for up to a TTL, 2 s and that margin.
//   - A process that is killed with a request in the inbox can still take the name, for one TTL.
//   - A release from far away, such as 250 ms, can use up a nearby waiter's turn, and cost it its position.
//   - A contended name takes about seven round trips even when it is free, or more among over 16 processes. A call with less time returns
//     guard.ErrHeld if it has seen a holder, or has paused while others raced. Otherwise it returns guard.ErrUnavailable.
//   - A wait of under 250 ms behind another call of the same Guard may also return guard.ErrUnavailable.
//   - A waiter that gives up costs two writes, as does a shared lock. If a crowd asks for more than the server can commit, few calls get
//     the lock.
//
// A process can hold about two names for each round trip that fits into the TTL, since its renewals share 16 connections. Further locks get
// guard.ErrUnavailable.
//
// # Errors
//
// The [rule for refused logins] covers a wrong database, password, parameter or right. With Open, a wrong certificate also fails a new
// store at once. Without the table, SELECT, INSERT or UPDATE, a new store returns guard.ErrUnsupported. TLS errors of a store that has
// worked stay an outage.
//
// With TLS 1.3 the driver reports a rejected client certificate only as "invalid connection". The store takes that for a TLS error if the
// DSN's TCP address greets it twice and still closes three logins. With [OpenConnector] or a custom network it cannot check that, so the
// error stays an outage and logins do not pause.
//
// # Format
//
// The table holdfast has these columns:
//
//   - name is the lock's name, as bytes.
//   - version is a random text that changes with each write, so it does not repeat after a deletion.
//   - record is JSON with "format":1, the holders, queue, cool-down, highest token and saved value.
//   - inbox has lines of JSON: up to 16 requests that have lost a race, or 32 from holders, and the receipts of the last 10 s.
//   - reserved, priority and departed are unused, but replicas that run version ae8f80cb need them.
//   - discard is when the row may be deleted, in µs since 1970 in UTC.
//
// A version of holdfast that does not know a record's format lists the name as taken, returns guard.ErrUnsupported for it, and never
// overwrites it.
//
// [manual]: https://github.com/holdfast-go/holdfast/blob/main/docs/stores/mysql.md
// [rule for refused logins]: https://github.com/holdfast-go/holdfast/blob/main/guard/rules.md#a-refused-login-or-right
package mysqlstore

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
// waiters after a pause. A free lock costs three statements, and a renewal two. A new name costs two more
// in a store's first lock, and after an UPDATE has failed. Every 16th new name starts a sweep of two statements.
//
// The time zone of the connections does not matter, nor does any character set that extends ASCII. Each connection
// sets its own lock_wait_timeout and innodb_lock_wait_timeout to 4 s. At the server's limit of connections the store
// shares those that it has.
//
// # Instrumented drivers
//
// Behind a wrapper around the driver, such as otelsql, a record that has a saved value or a cached result is sent as an
// argument, so that it is not in the text of the statement. Each write of that name then takes a second round trip for a
// prepared statement, unless the DSN has interpolateParams=true. So without that parameter a Try of such a name fails
// beyond a round trip of about 300 ms, the write needs room within max_prepared_stmt_count, and otelsql records a
// driver.ErrSkip for it. A wrapper that records arguments still sees the values.
//
// # Connecting
//
// After a second without an answer the store closes its idle connections, and opens new ones. While it has no working
// connection, it dials ten times a second, and the calls that are waiting share the errors. A call takes the first
// connection that becomes available, and those of holders go first.
//
// A login has 12 s, whatever its caller's deadline is, and its connection serves the next call. While logins
// take more than 3 s, the store tries another every 3 s, in case they lead to a machine that is off. If that one
// succeeds, the store gives up the slow ones and starts them again. After a login has run out of time, the store
// tries one with a limit of three minutes, in case all are that slow.
//
// By default the server blocks a host after 100 broken handshakes in a row (max_connect_errors). So after a TLS error,
// also one of a connector, logins pause for 0.5 s, and calls that need a connection get that error meanwhile. The pause
// doubles up to two minutes, until a login succeeds. It starts over once when the store loses its last connection. So a
// store breaks off fewer than 50 handshakes in an hour, besides those that were under way at the start. The server adds
// up those of all stores and programs on a host. An error of a callback in a tls.Config counts as a TLS error only if
// it comes from crypto/tls or crypto/x509.
//
// # Failover
//
// The store tells servers apart by their server_id, which each read includes. If the first statement on a connection is a
// write, the store queries that ID beforehand. When another writable server answers on a new connection, the store closes its
// older connections and refuses their answers, and the Guard renews its leases. A statement that hangs on the former primary
// then fails with guard.ErrUnavailable.
//
// After a write has taken more than a second, the store opens a connection to see where it leads, closes it, and repeats that
// every 3 s for a minute. A slow link can cause such checks too.
//
// New connections may lead back to a server that the store has left, which may have caught up. Its answers are refused only for
// a second after the move and after each of the store's commits, and not once the present primary has become read-only.
//
// The server keeps the session of a commit that waits for a semi-synchronous replica, even if its client has left. So while the
// status variables show that no replica confirms anything, such a write keeps its connection, and the store opens none in its
// place. Reads can then fail for lack of a connection.
//
// # Many processes on one name
//
// The writes to a name take turns, so waiters avoid them. A waiter writes to join the queue, and after that only when
// its position is about to end. The first waiter polls every 1 to 100 ms, and those further back less often. If more
// than 16 processes compete, or writes queue for over 150 ms, a process that has lost a write pauses for up to 10 s
// before it tries to join again. It goes on polling meanwhile, and takes the lock if nobody else wants it.
//
// A Try or a short wait gets guard.ErrHeld once a read has shown the holder, even if the row is too busy for its write.
// A wait that ends during a pause also gets it while other processes are racing for the free name.
//
// # Limits
//
// The manual has the limits for the TTL and for the number of competing processes. These apply too:
//
//   - 64 processes can queue for one name; the goroutines of a Guard share one position. Others poll, in no
//     order, so one of them may be passed again and again.
//   - 16 processes can join the queue at the same moment. Others join after their pause, and later arrivals may pass them.
//   - Processes that ask at the same moment each send a write, and the holder's requests wait behind those. Unless the
//     TTL lasts for five commits for each of them, the first holder can lose its lease, and its release can end with
//     guard.ErrUnavailable.
//   - A killed waiter keeps its turn for 300 ms plus a margin of at most 5 s. The margin is eight round trips, or if that
//     is more, twice the time of its process's last write before it joined the queue. Many that are killed together hold
//     up the name for up to a TTL, 2 s and that margin.
//   - A process that is killed just after its request has gone to the inbox can still get the name, which then stays
//     taken for one TTL.
//   - A waiter's turn counts from before the release reaches the server, so a release from far away, such as 250 ms,
//     can use up the turn of a nearby waiter, which then loses its position.
//   - A name can have 1,000 shared holders, and others wait. Each write carries all of them, so with hundreds, raise the TTL.
//   - A request that finds the name free has to write, which takes about seven round trips on a busy name, and more if
//     over 16 compete. A Try or a shorter wait then returns guard.ErrUnavailable if it has seen no holder. So may a wait
//     of under 250 ms behind another call of its Guard.
//   - A waiter that gives up costs two writes, and so does a shared lock. A Try that finds the name free costs one. If a
//     crowd asks for more than the server can commit, few calls get the lock.
//   - A process can hold about two names for each round trip that fits into the TTL, since its renewals share 16
//     connections. Beyond that, new locks are refused with guard.ErrUnavailable.
//   - A statement on a connection that the network has silently dropped takes 10 s. It can fail a Try, or a call with a
//     shorter wait, with guard.ErrUnavailable.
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
// reason. The store then connects to the DSN's TCP address. It counts that as a TLS error if a server or proxy
// greets it twice and still closes three logins. With [OpenConnector] or a custom network it cannot tell that from
// a proxy without backends, so the error stays an outage and logins do not pause.
//
// # Format
//
// The table holdfast has these columns:
//
//   - name is the name, as bytes, so case, accents and trailing spaces count.
//   - version is a random text that changes with each write, so it does not repeat after a deletion.
//   - record is JSON with "format":1, the holders, queue, cool-down, highest token and saved value.
//   - inbox has lines of JSON: the calls that have lost a race, and the receipts of the last 10 s.
//   - reserved, priority and departed are not used, but replicas of ae8f80cb need them.
//   - discard is when the row may be deleted, in microseconds since 1970 in UTC.
//
// A release that does not know a record's format lists the name as taken, returns guard.ErrUnsupported for
// it, and never overwrites it.
//
// [operation]: https://github.com/holdfast-go/holdfast/blob/main/docs/stores/mysql.md
// [guarantees]: https://github.com/holdfast-go/holdfast/blob/main/docs/guarantees.md
package mysqlstore

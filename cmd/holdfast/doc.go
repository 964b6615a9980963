// Command holdfast runs commands under a distributed lock, and shows who holds which lock.
//
//	holdfast run --store redis://localhost:6379 import -- ./import.sh
//
// "holdfast help COMMAND" lists all flags and exit codes, and the [manual] has the usual setups. This comment has the remaining details.
//
// # Connections
//
// On PostgreSQL, the URL parameters pool_*, keepalives*, client_encoding=auto, sslcompression, gsslib, fallback_application_name,
// load_balance_hosts and a gssencmode other than require have no effect. The PG* variables apply, with a warning for those that can select
// another database. PGSSLCRL, PGREQUIRESSL and others that pgx cannot enforce are ignored with a warning, as are REDISCLI_AUTH and
// MYSQL_PWD. Unless the URL sets default_query_exec_mode, the command prepares no statements, so it works behind PgBouncer.
//
// By default the command uses TLS over TCP if PostgreSQL or MySQL offers it, and verifies the certificate and its host only if you give
// certificate files. MySQL's generated certificates name no host, and so need ?ssl-mode=VERIFY_CA. A Sentinel's or Cluster node's
// certificate must name the host in the URL, or the address that Redis reports for that node.
//
// Connecting may take 5 s before a shorter --wait begins, and a frozen Sentinel adds 5 s. Certificates are read only once, and so is the
// Sentinels' password if the URL has client_name.
//
// A command that a message suggests has the word PASSWORD in place of a password. If the store came from the environment, run it with the
// same variables.
//
// # Input and output
//
//   - In a duration, 1d is 24 hours.
//   - White space, a byte order mark and one pair of quotes around a value or a file's password are removed. Add quotes to keep them.
//   - Names, prefixes and labels are never trimmed, since that could select another lock. A URL that you type in place of a name is stored,
//     with its password.
//   - In a name or pattern, %XX stands for any byte, such as %2A for a literal star.
//   - In JSON, last_run has a run of OncePer (state, holder, began, ended and error), and job has a job.Info. Both can be null. Each line
//     of "jobs --json" is a job.Info too. JSON has times in UTC, and tables in the local zone.
//
// # Signals
//
// TERM, INT and QUIT do not reach a process that is started afterwards, such as a clean-up. A run counts as interrupted if such a signal
// ends its background work. The child may already have exited with 0, and left processes behind. The run is then interrupted if one of them
// fails after the signal, or in the second before it. That includes the child of a worker that stops cleanly.
//
// With --signal-child-only, the run counts as interrupted if the TERM that follows the child's end kills a process. So a script should wait
// for its children, and end its helpers. An outer holdfast without the flag still signals all descendants.
//
// Two cat processes run beside the child. They reveal a signal to the whole process group, such as Ctrl-C, so that holdfast does not send
// it again. That has these limits:
//
//   - The signal arrives twice if cat is not in PATH, or the child has ended.
//   - A signal to holdfast alone is not passed on if it follows one to the group within milliseconds.
//   - If you signal holdfast and each of its children, their descendants get nothing.
//   - A clean-up that leaves the group at once, as under timeout or setsid, looks like a process that the signal has missed. It can get the
//     signal too, unless you use --signal-child-only.
//
// # The watchdog
//
// If holdfast dies, the process lock-watchdog kills the child and its descendants, without a TERM first. It finds them by their parents,
// and orphans by a variable HOLDFAST_RUN_*. It spares a service that inherits the variable from a manager such as pm2, unless that manager
// adopts orphans. The first process of a container needs no watchdog. Processes run on without the lock in these cases:
//
//   - holdfast is only stopped, or the watchdog is killed too, as by killall with the program's path.
//   - A process lacks the variable, and has lost its parent in the last half second or together with holdfast.
//   - A process forks and exits every few milliseconds.
//   - Linux has no /proc. holdfast then prints a warning.
//
// # Time limits and jobs
//
//   - If TERM, INT or QUIT reaches "holdfast job" while --timeout is ending its child, the attempt counts as interrupted, and can be
//     repeated.
//   - The KILL of --timeout also hits an inner holdfast, whose lock then stays taken for up to its --ttl.
//   - From a systemd timer, start "job --once --require-success" with Type=oneshot and Restart=on-failure. Limit the attempts by
//     StartLimitBurst= and a StartLimitIntervalSec= that covers them all.
//   - "jobs --check" goes by the last run and --require-success by the newest due time, so they can disagree.
//   - For a name of "holdfast once", "job --repeat" exits with 75 during the cool-down, and with 64 afterwards.
//
// # Tables
//
// "schema" has no down migration, because dropping the tables would lose the fencing tokens. On PostgreSQL, "schema --apply" refuses to
// create a second table of locks unless you name its schema. The printed SQL has no such check. Without --schema, "check" looks for the
// table of fences on the search path. MySQL hides a table from a user without rights on it, so "check" cannot tell that from a missing
// table of fences.
//
// [manual]: https://github.com/holdfast-go/holdfast/blob/main/docs/command.md
package main

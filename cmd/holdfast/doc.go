// Command holdfast runs commands under a distributed lock, shows who
// holds which lock, and what such a lock is for.
//
//	holdfast run --store redis://localhost:6379 import -- ./import.sh
//	holdfast ls
//	holdfast demo
//
// "holdfast help COMMAND" lists all flags and exit codes, and the [manual] has the usual setups. This comment has
// the details that few users need.
//
// # Connections
//
// On PostgreSQL, the URL parameters pool_*, keepalives*, client_encoding=auto, sslcompression, gsslib,
// fallback_application_name, load_balance_hosts and a gssencmode other than require have no effect. The PG* variables
// apply, with a warning for those that can select another database. Those that pgx cannot enforce, such as PGSSLCRL and
// PGREQUIRESSL, are ignored with a warning, and so are REDISCLI_AUTH and MYSQL_PWD. Unless the URL sets
// default_query_exec_mode, the command prepares no statements, so it works behind PgBouncer.
//
// By default the command uses TLS over TCP if PostgreSQL or MySQL offers it, and verifies no certificate. With
// certificate files, PostgreSQL defaults to verify-full and MySQL to VERIFY_IDENTITY. The certificates that MySQL
// generates name no host, so use ?ssl-mode=VERIFY_CA for them. The certificate of a Sentinel or a Cluster node must name
// either the host in the URL, or the address that Redis reports for that node.
//
// A PostgreSQL URL with several hosts defaults to connect_timeout=2 and target_session_attrs=read-write.
//
// Connecting may take 5 s before a shorter --wait begins. A frozen Sentinel delays each verb by 5 s.
// With --no-wait, one connection to an SQL store that the network has silently dropped gives the exit code 69.
// Certificates are read only once, and so is the password of the Sentinels if the URL has client_name.
//
// When a message advises a command, that command repeats the flags of the store, with the word PASSWORD in place of a
// password. If the store came from the environment, run it with the same variables.
//
// # Input
//
//   - Durations are written as 90s, "5 min", 1.5d or 2w. A day has 24 hours. Only --wait takes a bare number, as seconds.
//     For run, a --timeout without a unit means --wait, as in flock.
//   - White space, a byte order mark and one pair of quotes around a value or a file's password are removed. To keep them,
//     add a pair of quotes.
//   - Names, prefixes and labels are never trimmed, since that could select another lock. In a name or pattern, %XX stands
//     for any byte: %25 for a percent sign, %2F for a slash within a part, and %2A for a literal star.
//   - If you type user:password@host in place of a name, it is stored with the lock.
//
// # JSON
//
// With --json, ls, show, watch and unlock print one object per line. Its field last_run describes a run of OncePer
// (state, holder, began, ended and error), and job is a job.Info. Both can be null. Each line of "jobs --json" is a
// job.Info too. JSON has times in UTC, and tables in the local zone.
//
// # Signals
//
// TERM, INT and QUIT reach the child and all its descendants, but not a process that they start afterwards, such as a
// clean-up. A run whose background work ends by such a signal counts as interrupted. HUP, USR1 and USR2 go to the child,
// or to all descendants if they were sent to the process group.
//
// A child may exit with 0 and leave processes behind. If a signal then comes, the run counts as interrupted when one of
// them fails, or has failed in the second before. That includes the child of a worker that itself stops cleanly.
//
// With --signal-child-only, holdfast sends TERM, INT and QUIT to the child alone. Whatever is left half a second after the
// child's end gets TERM, and the run counts as interrupted if that kills a process. So a script should wait for its
// children, and end its helpers. A lost lease and --timeout still reach all processes. The flag cannot hold back a signal
// that others send: Ctrl-C reaches the whole process group, and an outer holdfast without the flag signals all its
// descendants. Under systemd, set KillMode=mixed.
//
// Two cat processes run beside the child. They let holdfast recognize a signal to the whole process group, such as Ctrl-C,
// so that it does not send the signal again. That has these limits:
//
//   - It needs cat in PATH, and works only until the child has ended. Otherwise the signal arrives twice.
//   - If a signal to holdfast alone follows one to the group within milliseconds, holdfast assumes that the group has
//     received it too.
//   - If you signal holdfast and each of its children, their descendants get nothing.
//   - After a signal to the group, a clean-up that leaves the group at once, as the programs timeout and setsid do, can get
//     the signal too. holdfast cannot tell it from a process that the signal has missed. --signal-child-only spares it.
//
// # The watchdog
//
// A second process of the same program, which ps shows as lock-watchdog, runs beside the child. If holdfast dies, it
// kills the child and its descendants without a TERM first. It finds them by their parents, and orphans also by a variable
// HOLDFAST_RUN_* in their environment. A service that gets a copy of that variable from a manager such as pm2 is spared,
// unless the manager also adopts orphans, as process 1 does. The first process of a container needs no watchdog, and
// starts none.
//
// The child or some of its descendants run on without the lock in these cases:
//
//   - holdfast is stopped and does not die, or the watchdog is killed too, as by a killall with the program's path.
//   - A process lacks that variable, and has lost its parent in the last half second or together with holdfast.
//   - A process keeps changing its id, by forking and exiting every few milliseconds.
//   - Linux has no /proc, so that the watchdog cannot be started. holdfast then prints a warning.
//
// # Time limits and jobs
//
//   - If TERM, INT or QUIT reaches "holdfast job" while --timeout is ending its child, the attempt counts as interrupted
//     instead of failed, so it can be repeated.
//   - The KILL of --timeout also hits an inner holdfast that is still waiting for its own child, whose lock then stays
//     taken for up to its --ttl.
//   - To start "job --once --require-success" from a systemd timer, use Type=oneshot and Restart=on-failure, limited by
//     StartLimitBurst= and a StartLimitIntervalSec= that covers all attempts.
//   - "jobs --check" goes by the last run and --require-success by the newest due time, so they can disagree after
//     "job --now", and for a new job that has not run yet.
//   - "job --repeat" is only for jobs. For a name of "holdfast once" it exits with 75 during the cool-down, and with 64
//     afterwards. To repeat such a command, end its cool-down with "holdfast unlock" and start it again.
//
// # Tables
//
// "schema" has no down migration, because dropping the tables would lose the fencing tokens. On PostgreSQL, a second
// table in another schema has separate locks. "schema --apply" refuses to create one unless you name its schema, as with
// --schema or HOLDFAST_SCHEMA. The printed SQL has no such check.
//
// On PostgreSQL, "check" looks for the table of fences in the schema of --schema, or else on the search path. MySQL hides
// a table from a user without any right on it, so that user gets the note whether or not the table exists.
//
// [manual]: https://github.com/holdfast-go/holdfast/blob/main/docs/command.md
package main

package schema_test

import (
	"fmt"
	"strings"
	"testing"
)

// controls hides two functions of pg_catalog, so that the schema runs as it is. The clock advances by clock.tick µs with
// each reading. Every sweep chooses the first page, to which [side.compact] moves all rows.
const controls = `
CREATE SCHEMA controls;
GRANT USAGE ON SCHEMA controls TO PUBLIC;

CREATE FUNCTION controls.clock_timestamp() RETURNS timestamptz LANGUAGE plpgsql AS $$
DECLARE
	us bigint := current_setting('clock.now');
BEGIN
	PERFORM set_config('clock.now', (us + current_setting('clock.tick')::bigint)::text, true);
	RETURN to_timestamp(us / 1000000) + us % 1000000 * interval '1 microsecond';
END $$;

CREATE FUNCTION controls.random() RETURNS float8 LANGUAGE sql AS 'SELECT 0::float8';

SET search_path = public, controls, pg_catalog;
SET enable_seqscan = off; -- The store does the same.
LISTEN holdfast`

// stateQuery returns the settings that a request may change, and all rows. It marks those that the transaction wrote.
const stateQuery = `
SELECT concat_ws(' ', 'clock', current_setting('clock.now'), 'synchronous_commit', current_setting('synchronous_commit'),
	'survives', nullif(current_setting('holdfast.survives', true), ''))
UNION ALL
SELECT concat('lock ', t, CASE WHEN xmin = pg_current_xact_id_if_assigned()::xid THEN ' written' END) FROM holdfast t
UNION ALL
SELECT concat('saved ', t, CASE WHEN xmin = pg_current_xact_id_if_assigned()::xid THEN ' written' END) FROM holdfast_saved t
ORDER BY 1`

// rowLocksQuery finds the strongest lock that another transaction has on each row, by the locks that conflict with it.
//
// Source: https://www.postgresql.org/docs/current/explicit-locking.html#ROW-LOCK-COMPATIBILITY
const rowLocksQuery = `
SELECT name || CASE
	WHEN NOT EXISTS (SELECT FROM holdfast WHERE name = t.name FOR KEY SHARE SKIP LOCKED) THEN ' FOR UPDATE'
	WHEN NOT EXISTS (SELECT FROM holdfast WHERE name = t.name FOR SHARE SKIP LOCKED) THEN ' FOR NO KEY UPDATE'
	WHEN NOT EXISTS (SELECT FROM holdfast WHERE name = t.name FOR NO KEY UPDATE SKIP LOCKED) THEN ' FOR SHARE'
	WHEN NOT EXISTS (SELECT FROM holdfast WHERE name = t.name FOR UPDATE SKIP LOCKED) THEN ' FOR KEY SHARE'
	ELSE ' unlocked' END
FROM holdfast t ORDER BY name`

// side is a database with one text of the schema.
type side struct {
	caller   *session // It sends the requests, and listens.
	observer *session // It looks at the row locks while the caller's transaction is open.
	fenced   *session // It keeps a transaction open, as a user of sqlfence.Leases does.
}

// outcome is all that one request has done.
type outcome struct {
	Reply    string
	State    []string
	RowLocks []string
	Notified []string
}

func (o outcome) isDenied() bool { return strings.HasSuffix(o.Reply, "(SQLSTATE 42501)") }

func newSide(t *testing.T, dsn, database, schema string) side {
	t.Helper()
	s := side{createDatabase(t, dsn, database), connect(t, dsn, database), connect(t, dsn, database)}
	s.caller.run(schema)
	s.caller.run(controls)
	s.observer.run("PREPARE row_locks AS " + rowLocksQuery)
	s.caller.run("PREPARE state AS " + stateQuery)
	return s
}

// send runs a request in a transaction of its own, after the statements in settings. An error is a reply too.
func (s side) send(settings, request string) outcome {
	reply, err := s.caller.try("BEGIN; " + settings + "; " + request)
	if err != nil {
		s.caller.run("ROLLBACK")
		return outcome{Reply: err.Error()}
	}
	o := outcome{
		Reply:    strings.ReplaceAll(strings.Join(reply, " "), fmt.Sprintf("backend(%d)", s.fenced.conn.PID()), "backend(PID)"),
		State:    s.caller.run("RESET ROLE; SET LOCAL search_path = public, controls, pg_catalog; EXECUTE state"),
		RowLocks: s.observer.run("EXECUTE row_locks"),
	}
	// The server sends a session its own notifications before it answers the commit.
	s.caller.notified = nil
	s.caller.run("COMMIT")
	o.Notified = s.caller.notified
	return o
}

// hasOutgrownAPage reports whether a sweep could miss rows.
func (s side) hasOutgrownAPage() bool {
	const query = "SELECT greatest(pg_relation_size('holdfast'), pg_relation_size('holdfast_saved')) > current_setting('block_size')::int"
	return s.observer.run(query)[0] == "t"
}

// compact drops the old versions of the rows. Where a row lies would otherwise depend on when the server prunes a page.
func (s side) compact() { s.caller.run("VACUUM FULL holdfast, holdfast_saved") }

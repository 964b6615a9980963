package pgstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/probe"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/advice"
)

var _ guard.Checker = (*Store)(nil)

const minVersion = 14

// Address implements [guard.Checker]. It is empty if the connection string names no host, and
// after [OpenConnector].
func (s *Store) Address() string { return s.address }

// Check implements [guard.Checker].
func (s *Store) Check(ctx context.Context) error { return s.Diagnose(ctx).Err() }

// Diagnose implements [guard.Checker]. It warns of fsync=off, unlogged tables, asynchronous standbys,
// the functions of an older release, a table holdfast in another schema, and a client_encoding that converts text.
func (s *Store) Diagnose(ctx context.Context) guard.Findings {
	var c settings
	err := repeat(func() error {
		return s.ask(ctx, settingsQuery, []any{s.qualified("holdfast")},
			&c.version, &c.fsync, &c.synchronous, &c.standbys, &c.schema, &c.others, &c.unlogged, &c.migrated, &c.encoding)
	})
	if err != nil {
		if !errors.Is(err, guard.ErrUnavailable) {
			err = fmt.Errorf("%w: %w", guard.ErrUnavailable, err)
		}
		return guard.Findings{{Topic: "connection", Text: "the server's settings cannot be read", Err: err}}
	}
	found := guard.Findings{c.versionFinding(), c.persistenceFinding(), c.replicasFinding(), c.schemaFinding(s.schema)}
	if c.convertsText() {
		found = append(found, c.encodingFinding())
	}
	if found.Err() != nil {
		return found
	}
	found = append(found, probe.Run(ctx, s, probe.Options{Shared: c.migrated})...)
	if found.Err() == nil {
		s.deleteProbes(ctx, "holdfast")
		if c.migrated {
			s.deleteProbes(ctx, "holdfast_saved")
		}
	}
	return found
}

// deleteProbes deletes the expired rows of probes. If it fails they are swept later, like any others.
func (s *Store) deleteProbes(ctx context.Context, table string) {
	query := fmt.Sprintf(`DELETE FROM %[1]s WHERE name IN (
		SELECT name FROM %[1]s WHERE name > $1 AND name < $1 || '~' AND expires <= %[2]s FOR UPDATE SKIP LOCKED)`,
		s.qualified(table), s.qualified("holdfast_now()"))
	_ = s.run(ctx, &single{query: query, args: []any{"holdfast%check/"}})
}

// settingsQuery needs no rights. Logical subscribers are no standbys, since they are not promoted.
const settingsQuery = `SELECT current_setting('server_version_num')::int / 10000, current_setting('fsync')::boolean,
	current_setting('synchronous_standby_names'),
	(SELECT count(*) FROM pg_stat_replication r WHERE NOT EXISTS (SELECT FROM pg_replication_slots WHERE active_pid = r.pid AND slot_type = 'logical')),
	coalesce(home::regnamespace::text, ''),
	(SELECT coalesce(string_agg(relnamespace::regnamespace::text, ', '), '') FROM pg_class
		WHERE relname = 'holdfast' AND relkind = 'r' AND relnamespace IS DISTINCT FROM home),
	EXISTS (SELECT FROM pg_class WHERE relname IN ('holdfast', 'holdfast_saved') AND relnamespace = home AND relpersistence <> 'p'),
	EXISTS (SELECT FROM pg_proc WHERE proname = 'holdfast_acquire' AND pronamespace = home AND prosrc LIKE '%holdfast_request%'),
	current_setting('client_encoding')
FROM (SELECT (SELECT relnamespace FROM pg_class WHERE oid = to_regclass($1)) home) own`

// settings is the answer to settingsQuery.
type settings struct {
	version, standbys         int
	synchronous               string // synchronous_standby_names
	schema, others            string // the schema of this store's table, and others that have one
	encoding                  string // client_encoding
	fsync, unlogged, migrated bool
}

func (c *settings) versionFinding() guard.Finding {
	f := guard.Finding{Topic: "version", Text: fmt.Sprint("PostgreSQL ", c.version)}
	if c.version < minVersion {
		f.Advice = fmt.Sprintf("upgrade to PostgreSQL %d or newer; older versions are not supported", minVersion)
	}
	return f
}

func (c *settings) persistenceFinding() guard.Finding {
	f := guard.Finding{Topic: "persistence", Text: "a grant is on disk before it is answered"}
	switch {
	case c.unlogged:
		f.Text, f.Advice = "a table is unlogged, so a crash or a failover empties it", "run ALTER TABLE ... SET LOGGED on holdfast and holdfast_saved"
	case !c.fsync:
		f.Text, f.Advice = "fsync is off, so a power failure can lose locks", "set fsync = on"
	}
	return f
}

func (c *settings) replicasFinding() guard.Finding {
	f := guard.Finding{Topic: "replicas", Text: fmt.Sprintf("connected standbys: %d; synchronous_standby_names is %q", c.standbys, c.synchronous)}
	switch {
	case c.standbys > 0 && c.synchronous == "":
		f.Advice = "set synchronous_standby_names, or a failover can admit a second holder"
	case c.standbys == 0 && c.synchronous != "":
		f.Advice = "connect a synchronous standby; grants wait for it"
	}
	return f
}

// convertsText reports whether the server takes the UTF-8 that the driver sends for another encoding. The schema
// needs a database in UTF8, and SQL_ASCII turns the conversion off. PostgreSQL keeps the old name UNICODE as it is given.
//
// Source: https://www.postgresql.org/docs/current/multibyte.html#MULTIBYTE-AUTOMATIC-CONVERSION
func (c *settings) convertsText() bool {
	return !slices.Contains([]string{"UTF8", "UNICODE", "SQL_ASCII"}, c.encoding)
}

func (c *settings) encodingFinding() guard.Finding {
	return guard.Finding{
		Topic: "encoding",
		Text:  "client_encoding is " + c.encoding + ", so a name outside ASCII is another lock here than for a process that uses UTF8",
		Advice: "put client_encoding=UTF8 in the URL of every process; if you have such names, stop all processes first, " +
			"and expect those names to lose their saved values, cool-downs and job records",
	}
}

func (c *settings) schemaFinding(selected string) guard.Finding {
	f := guard.Finding{Topic: "schema", Text: "the locks are in the schema " + c.schema}
	var steps []string
	if c.schema == "" {
		f.Text = "this store finds no table holdfast"
	} else if !c.migrated {
		steps = append(steps, advice.PostgresUpgrade(selected).Error())
	}
	cure := advice.PostgresMigration(selected)
	if c.others != "" { // A migration would add a second table.
		f.Text += "; there is a table holdfast in " + c.others
		cure = advice.PostgresOtherSchema
		steps = append(steps, cure.Error())
	}
	f.Advice = strings.Join(steps, "; ")
	if c.schema == "" {
		f.Err = storekit.NotSetUp(fmt.Errorf("%w: %s", cure, f.Text))
	}
	return f
}

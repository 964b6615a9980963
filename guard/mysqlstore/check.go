package mysqlstore

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/probe"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/advice"
)

const settingsQuery = `SELECT VERSION(), @@innodb_flush_log_at_trx_commit, @@log_bin, @@sync_binlog, @@binlog_format, CONCAT(
	(SELECT engine FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name = 'holdfast'), ' with names as ',
	(SELECT data_type FROM information_schema.columns WHERE table_schema = DATABASE() AND table_name = 'holdfast' AND column_name = 'name'))
	LIMIT 1`

// writersQuery yields a row if several servers accept writes. Unlike SELECT, it accepts unknown variables.
const writersQuery = `SHOW GLOBAL VARIABLES WHERE Variable_name = 'wsrep_on' AND Value = 'ON'
	OR Variable_name = 'group_replication_single_primary_mode' AND Value = 'OFF'`

// Check implements [guard.Checker].
func (s *Store) Check(ctx context.Context) error { return s.Diagnose(ctx).Err() }

// Diagnose implements [guard.Checker]. It warns of settings under which a crash can lose a grant, of
// binlog_format=STATEMENT, and of a cluster in which several servers accept writes.
func (s *Store) Diagnose(ctx context.Context) guard.Findings {
	found := probe.Run(ctx, s, probe.Options{Shared: true})
	if found.Err() != nil {
		return found
	}
	ctx, cancel := context.WithTimeout(ctx, storekit.CallLimit)
	defer cancel()
	var version, binlogFormat, layout string
	var flush, binlog, syncBinlog int
	err := s.table.query(ctx, settingsQuery, func(r *sql.Rows) error {
		return r.Scan(&version, &flush, &binlog, &syncBinlog, &binlogFormat, &layout)
	})
	if err != nil {
		return append(found, guard.Finding{Topic: "rights", Text: "the settings cannot be read", Advice: err.Error()})
	}
	schema := guard.Finding{Topic: "schema", Text: "the table is " + layout}
	if layout != "InnoDB with names as varbinary" {
		schema.Err = storekit.NotSetUp(fmt.Errorf("%w: %s", advice.MySQLLayout, schema.Text))
	}
	durable := guard.Finding{Topic: "persistence", Text: fmt.Sprintf("innodb_flush_log_at_trx_commit is %d and sync_binlog is %d", flush, syncBinlog)}
	if flush == 0 || flush == 2 || binlog == 1 && syncBinlog != 1 {
		durable.Advice = "set both to 1, or a crash can lose a grant and let a second holder in"
	}
	replicas := guard.Finding{Topic: "replicas", Text: "the binary log is off"}
	if binlog == 1 {
		replicas.Text = "the binary log is on; a replica that can be promoted must acknowledge each commit"
	}
	if err := s.table.Sweep(ctx); err != nil {
		found = append(found, guard.Finding{Topic: "rights", Text: "idle rows cannot be deleted", Advice: err.Error()})
	}
	found = append(found, guard.Finding{Topic: "version", Text: version}, schema, durable, replicas)
	if binlog == 1 && binlogFormat == "STATEMENT" {
		found = append(found, guard.Finding{
			Topic:  "replicas",
			Text:   "binlog_format is STATEMENT",
			Advice: "set it to ROW or MIXED, or the server logs the store's updates as unsafe and a replica may apply them differently",
		})
	}
	return append(found, s.writers(ctx)...)
}

// writers returns a warning on a Galera node, and on a member of a multi-primary replication group.
func (s *Store) writers(ctx context.Context) guard.Findings {
	var variable, value string
	err := s.table.query(ctx, writersQuery, func(r *sql.Rows) error { return r.Scan(&variable, &value) })
	switch {
	case err != nil:
		return guard.Findings{{Topic: "replicas", Text: "the cluster settings cannot be read", Advice: err.Error()}}
	case variable == "":
		return nil
	}
	cluster := "Group Replication"
	if variable == "wsrep_on" {
		cluster = "Galera"
	}
	return guard.Findings{{
		Topic:  "replicas",
		Text:   fmt.Sprintf("%s accepts writes on several servers (%s is %s)", cluster, variable, value),
		Advice: "route all processes to the same server, or they read stale rows and a job can run twice",
	}}
}

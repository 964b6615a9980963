package pgstore

import (
	_ "embed" // the schema
	"fmt"
	"regexp"
	"strings"
)

//go:embed schema.sql
var schema string

var schemaName = regexp.MustCompile(`^[a-z_][a-z0-9_]{0,62}$`)

// Schema returns the SQL that creates the tables holdfast and holdfast_saved and their functions in the
// first schema of the search_path, or brings them up to date. Several processes may run it at once if
// each sends it in one call or one transaction. The database needs the encoding UTF8, and the program
// that locks the rights SELECT, INSERT, UPDATE and DELETE on both tables, and EXECUTE on the functions,
// which PostgreSQL grants to PUBLIC by default. An upgrade grants each role the new functions that its
// locks need.
func Schema() string { return schema }

// InSchema names the PostgreSQL schema that has the tables. By default, or if name is empty, the
// connection's search_path decides. All processes must use the same schema, or they do not exclude each
// other. [Open] accepts only lower-case letters, digits and underscores. Migrate with [Store.Schema].
func InSchema(name string) Option { return func(s *Store) { s.schema = name } }

// Schema is like the function [Schema], but honours [InSchema] and creates that schema if it is missing.
func (s *Store) Schema() string {
	if s.schema == "" {
		return schema
	}
	// As a single statement it cannot be separated from its search_path by a migration tool or a pooler.
	return fmt.Sprintf(`DO $migration$
DECLARE
	path text := current_setting('search_path');
BEGIN
	PERFORM pg_advisory_xact_lock(x'686f6c6466617374'::bigint);
	IF NOT EXISTS (SELECT FROM pg_namespace WHERE nspname = '%[1]s') THEN -- CREATE needs a right even if the schema exists.
		CREATE SCHEMA IF NOT EXISTS "%[1]s";
	END IF;
	PERFORM set_config('search_path', '%[1]s', true);
	EXECUTE $schema$
%[2]s$schema$;
	PERFORM set_config('search_path', path, true);
END $migration$;
`, s.schema, schema)
}

// qualified puts the schema before the name of a table or function.
func (s *Store) qualified(name string) string {
	if s.schema == "" {
		return name
	}
	return `"` + s.schema + `".` + name
}

// configured returns an expression for a function's argument that first applies settings, each of the
// form "name, value", to the transaction. Unlike settings of the session, these pass a pooler; unlike
// those of a function, they apply to the schema of any release.
func (s *Store) configured(argument string, settings ...string) string {
	// A plan that was cached while the table was small would scan it however large it has become.
	settings = append(settings, "'enable_seqscan', 'off'")
	if s.schema != "" {
		settings = append(settings, "'search_path', '"+s.schema+"'")
	}
	return "CASE WHEN set_config(" + strings.Join(settings, ", true) || set_config(") + ", true) <> '' THEN " + argument + " END"
}

// selectCall returns a statement that calls a function and is short enough to show to people.
func (s *Store) selectCall(function string) string {
	if s.schema == "" {
		return "SELECT " + function
	}
	return "SELECT " + s.qualified(function) + " FROM set_config('search_path', '" + s.schema + "', true)"
}

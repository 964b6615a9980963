package admin

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"

	"github.com/holdfast-go/holdfast/fence/sqlfence"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/internal/command/cli"
	"github.com/holdfast-go/holdfast/internal/command/stores"
)

const schemaUsage = `usage: holdfast schema [flags]

Prints the SQL that creates or updates the tables for locks and fences. The database's
client, goose and golang-migrate take it as it is. It may run repeatedly.

Flags:
  --apply           run it on the database of --store, and say what has changed
  --only PART       locks or fences; default both
  --fence-table T   default holdfast_fence, in --schema if that is given
  --dialect D       postgres, mysql, mariadb, or with --only fences sqlite; default
                    that of the store, or else postgres

Exit codes:
  0    done
  1    the output could not be written
  64   wrong usage
  69   the database could not be asked, or refused
` + stores.Help

const postgres, defaultFenceTable = "postgres", "holdfast_fence"

var dialectNames = map[string]string{"": postgres, "postgresql": postgres, "mariadb": "mysql", "sqlite3": "sqlite"}

type schemaOptions struct {
	store                stores.Config
	apply                bool
	only, table, dialect string
}

func (o *schemaOptions) flags() *flag.FlagSet {
	f := new(flag.FlagSet)
	o.store.Flags(f)
	f.BoolVar(&o.apply, "apply", false, "")
	f.StringVar(&o.only, "only", "", "")
	f.StringVar(&o.table, "fence-table", defaultFenceTable, "")
	f.StringVar(&o.dialect, "dialect", "", "")
	return f
}

// SchemaFlags returns the flags of "holdfast schema".
func SchemaFlags() *flag.FlagSet { return new(schemaOptions).flags() }

// Schema runs "holdfast schema" with args and returns the exit code.
func Schema(args []string) int {
	var o schemaOptions
	store, err := o.parse(args)
	if err != nil {
		return cli.Explain("schema", schemaUsage, err)
	}
	if store != nil {
		defer store.Close()
	}
	script, err := o.script(store)
	switch {
	case err != nil:
		return cli.Explain("schema", schemaUsage, err)
	case o.apply:
		return o.applyTo(store, o.preconditions()+script)
	case o.dialect != "mysql": // Functions contain semicolons, but MySQL takes one statement at a time.
		script = "-- +goose StatementBegin\n" + script + "-- +goose StatementEnd\n"
	}
	// Other tools read the annotations as comments. There is no Down section, which they would run.
	if _, err := fmt.Print("-- +goose Up\n", script); err != nil {
		return cli.Fail(os.Stderr, cli.Failed, "schema: %v", err)
	}
	return cli.OK
}

// parse opens the store if args name one or need one.
func (o *schemaOptions) parse(args []string) (store *stores.Store, err error) {
	f := o.flags()
	err = cli.ParseOnlyFlags(f, args)
	switch given := cli.Given(f); {
	case err != nil:
	case given["only"] && o.only != "locks" && o.only != "fences":
		err = errors.New("--only: want locks or fences")
	case given["dialect"] && o.dialect == "":
		err = errors.New("--dialect is empty; is a variable unset?")
	case given["prefix"]:
		err = errors.New("a database takes no --prefix; PostgreSQL takes --schema")
	case given["fence-table"] && o.only == "locks":
		err = errors.New("--fence-table and --only locks exclude each other")
	case o.apply || len(o.store.URLs) > 0, o.dialect == "" && stores.MySQLInEnvironment():
		store, err = stores.Open(o.store)
	}
	return store, err
}

// script returns the SQL for a store, which may be nil.
func (o *schemaOptions) script(store *stores.Store) (script string, err error) {
	if o.dialect = strings.ToLower(o.dialect); store != nil {
		o.dialect = cmp.Or(o.dialect, store.Dialect)
	}
	if o.dialect = cmp.Or(dialectNames[o.dialect], o.dialect); o.dialect != postgres && o.store.Schema == stores.Variable("schema") {
		o.store.Schema = ""
	}
	switch {
	case store != nil && store.Exec == nil:
		err = errors.New("this store needs no schema; only PostgreSQL and MySQL do")
	case store != nil && store.Dialect != o.dialect:
		err = errors.New("--dialect differs from that of the store")
	case o.only == "fences":
	case o.dialect == postgres:
		script, err = stores.PostgresSchema(o.store.Schema)
	case o.dialect == "mysql" && o.store.Schema == "":
		if !o.apply { // Otherwise Store.Migrate does it, which can repeat a step.
			script = mysqlstore.Migration()
		}
	default:
		err = errors.New("locks need --dialect postgres, or mysql or mariadb without --schema; otherwise add --only fences")
	}
	if err != nil || o.only == "locks" {
		return script, err
	}
	o.table = inSchema(o.store.Schema, o.table)
	fences, err := sqlfence.New(sqlfence.Dialect(o.dialect), o.table)
	if err != nil {
		return "", err
	}
	return script + strings.TrimRight(fences.Schema(), ";\n") + ";\n", nil
}

// inSchema returns table with its schema, unless it has one already or schema is empty.
func inSchema(schema, table string) string {
	if schema == "" || strings.Contains(table, ".") {
		return table
	}
	return schema + "." + table
}

// refuseSecondTable fails if CREATE TABLE would add a table that another schema already has.
const refuseSecondTable = `DO $$
DECLARE homes name[] := ARRAY(SELECT schemaname FROM pg_tables WHERE tablename = '%[1]s' ORDER BY 1);
BEGIN
	IF cardinality(homes) > 0 AND current_schema() <> ALL (homes) THEN
		RAISE 'the table %[1]s exists in %%, and a second one in %% would not share its locks or tokens; choose with --schema',
			array_to_string(homes, ', '), current_schema();
	END IF;
END $$;
`

// preconditions returns SQL that guards the tables whose schema is left to the search_path.
func (o *schemaOptions) preconditions() (script string) {
	if o.dialect != postgres {
		return ""
	}
	if o.only != "fences" && o.store.Schema == "" {
		script = fmt.Sprintf(refuseSecondTable, "holdfast")
	}
	if o.only != "locks" && !strings.Contains(o.table, ".") { // sqlfence.New has validated the name.
		script += fmt.Sprintf(refuseSecondTable, strings.ToLower(o.table))
	}
	return script
}

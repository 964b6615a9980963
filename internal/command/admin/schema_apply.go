package admin

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/holdfast-go/holdfast/internal/command/cli"
	"github.com/holdfast-go/holdfast/internal/command/stores"
)

// This file is "holdfast schema --apply". The migrations report nothing, so it compares the tables before and after them.

func (o *schemaOptions) applyTo(store *stores.Store, script string) int {
	ctx, stop := cli.Interruptible(context.Background())
	defer stop()
	summary, err := o.migrate(ctx, store, script)
	if err != nil {
		if code, interrupted := cli.Interrupted(ctx); interrupted {
			return code
		}
		return cli.Fail(os.Stderr, cli.Unavailable, "schema: %v", err)
	}
	fmt.Println(summary)
	return cli.OK
}

func (o *schemaOptions) migrate(ctx context.Context, store *stores.Store, script string) (summary string, err error) {
	tables := o.tables()
	before, err := layouts(ctx, store.Database, tables)
	isHidden := store.Database.IsDenial(err) // A user may be allowed to create a table, and not to look at it.
	if err != nil && !isHidden {
		return "", err
	}
	if store.Migrate != nil && o.only != "fences" {
		if err := store.Migrate(ctx); err != nil {
			return "", err
		}
	}
	if script != "" {
		if err := store.Exec(ctx, script); err != nil {
			return "", err
		}
	}
	if after, err := layouts(ctx, store.Database, tables); err == nil && !isHidden {
		return describeChanges(tables, before, after), nil
	}
	return "The migration has run. What it has changed could not be read.", nil
}

// tables returns those that the migration creates.
func (o *schemaOptions) tables() (tables []string) {
	if o.only != "fences" {
		tables = append(tables, inSchema(o.store.Schema, "holdfast"))
	}
	if o.only != "fences" && o.dialect == postgres {
		tables = append(tables, inSchema(o.store.Schema, "holdfast_saved"))
	}
	if o.only != "locks" {
		tables = append(tables, o.table)
	}
	return tables
}

func layouts(ctx context.Context, database *stores.Database, tables []string) (map[string]string, error) {
	db := database.Open()
	defer db.Close()
	found := make(map[string]string, len(tables))
	for _, table := range tables {
		layout, err := database.Layout(ctx, db, table)
		if err != nil {
			return nil, err
		}
		found[table] = layout
	}
	return found, nil
}

func describeChanges(tables []string, before, after map[string]string) string {
	var lines []string
	isUpdated := false
	for _, table := range tables {
		switch {
		case before[table] == "":
			lines = append(lines, "Created the table "+table+".")
		case before[table] != after[table]:
			isUpdated = true
		}
	}
	if isUpdated {
		lines = append(lines, "Updated the schema of an earlier release.")
	}
	if lines == nil {
		return "The schema is up to date. Nothing was changed."
	}
	return strings.Join(lines, "\n")
}

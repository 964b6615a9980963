package admin

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/fence/sqlfence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/command/stores"
)

// fenceWithin limits the test of a fence's table, which a migration may have locked.
const fenceWithin = 5 * time.Second

// fenceCheck tests whether the user of a database can write to the table of a fence.
type fenceCheck struct {
	database *stores.Database
	fences   *sqlfence.Fence
	table    string
	named    bool // The user has named the table, and so expects it to exist.
}

// run returns nothing if the default table does not exist. Trouble is only a note, since a
// program without fences needs no rights on their table.
func (c *fenceCheck) run(ctx context.Context) []finding {
	ctx, cancel := context.WithTimeout(ctx, fenceWithin)
	defer cancel()
	db := c.database.Open()
	defer db.Close()

	layout, err := c.database.Layout(ctx, db, c.table)
	exists := layout != ""
	switch {
	case c.database.IsDenial(err):
		return c.note("this user cannot write to %s, and may not see whether that table exists", err)
	case err != nil:
		return c.note("the table %s could not be tested", err)
	case !exists && c.named:
		return c.note("this user finds no table %s", nil)
	case !exists:
		return nil
	}
	err = c.tryRaise(ctx, db)
	switch {
	case err == nil:
		return []finding{describe(guard.Finding{Topic: "fence", Text: "this user can write to the table " + c.table})}
	case c.database.IsDenial(err):
		return c.note("the table %s exists, but this user cannot write to it", err)
	case ctx.Err() != nil:
		return c.note("the table %s could not be tested", fmt.Errorf("no answer within %v", fenceWithin))
	}
	return c.note("the table %s exists, but a write to it has failed", err)
}

// tryRaise runs the statements of a fence for a name of its own, and rolls them back. Unlike a look at the
// grants, that also finds row-level security and a table with other columns.
func (c *fenceCheck) tryRaise(ctx context.Context, db *sql.DB) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() //nolint:errcheck // Closing the connection rolls back too.
	probe := fence.Grant{Name: "holdfast%check/" + rand.Text(), Token: 1, Owner: rand.Text()}
	return c.fences.Raise(fence.NewContext(ctx, probe, nil), tx)
}

// note returns a finding with the table's name in place of the %s in text. cause may be nil.
func (c *fenceCheck) note(text string, cause error) []finding {
	f := guard.Finding{Topic: "fence", Text: fmt.Sprintf(text, c.table), Err: cause}
	if c.database.IsDenial(cause) {
		f.Advice = "if the program uses fences as this user, grant it SELECT, INSERT and UPDATE on " + c.table
	}
	note := describe(f)
	note.Status = "note"
	return []finding{note}
}

// newFenceCheck returns nil if the store is no database.
func (o *checkOptions) newFenceCheck(store *stores.Store, named bool) (*fenceCheck, error) {
	if store.Database == nil && named {
		return nil, errors.New("--fence-table needs a store on PostgreSQL or MySQL")
	}
	if store.Database == nil {
		return nil, nil
	}
	table := o.fenceTable
	if store.Dialect == postgres {
		table = inSchema(o.store.Schema, table)
	}
	fences, err := sqlfence.New(sqlfence.Dialect(store.Dialect), table)
	if err != nil {
		return nil, err
	}
	return &fenceCheck{database: store.Database, fences: fences, table: table, named: named}, nil
}

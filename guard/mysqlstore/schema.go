package mysqlstore

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard"
)

// Schema returns one statement that creates the table holdfast. It may run repeatedly, and leaves an
// existing table as it is; [Migrate] also updates that. Names are binary, because a collation would
// treat "a", "A" and "á" as one lock.
func Schema() string {
	return `CREATE TABLE IF NOT EXISTS holdfast (
	name VARBINARY(512) NOT NULL PRIMARY KEY,
	version VARBINARY(32) NOT NULL,
	record LONGBLOB NOT NULL,
	reserved BIGINT NOT NULL DEFAULT 0,
	priority TINYINT NOT NULL DEFAULT 0,
	discard BIGINT NOT NULL,
	departed BLOB,
	inbox LONGBLOB,
	KEY (discard)
) ENGINE=InnoDB;
`
}

const hasInbox = `EXISTS (SELECT 1 FROM information_schema.columns WHERE table_schema = DATABASE() AND table_name = 'holdfast' AND column_name = 'inbox')`

const (
	addInbox = `ALTER TABLE holdfast ADD COLUMN inbox LONGBLOB` // MySQL has no IF NOT EXISTS for this.

	// While ALTER TABLE waits for a transaction, all renewals wait behind it.
	shortWait = `SET SESSION lock_wait_timeout = 1`

	// A script cannot ignore the error of a second ALTER TABLE, so migrations take turns.
	takeTurn = `GET_LOCK('holdfast.migration', 5)`
)

// Migration returns a script with the effect of [Migrate], for tools that run SQL files on one connection.
// It makes one attempt; after an error, close that connection. To update a table it needs GET_LOCK,
// which some clusters forbid.
func Migration() string {
	return Schema() + `SET @holdfast_old = NOT ` + hasInbox + `, @holdfast_wait = @@lock_wait_timeout;
DO IF(@holdfast_old, ` + takeTurn + `, 0);
` + shortWait + `;
SET @holdfast_step = IF(` + hasInbox + `, 'DO 0',
	IF(` + writable + `, '` + addInbox + `', 'DO connect_to_the_primary_since_this_server_is_read_only'));
PREPARE holdfast_step FROM @holdfast_step;
EXECUTE holdfast_step;
DEALLOCATE PREPARE holdfast_step;
SET SESSION lock_wait_timeout = @holdfast_wait;
DO IF(@holdfast_old, RELEASE_LOCK('holdfast.migration'), 0);
`
}

// Migrate creates the table holdfast in the database of db, or updates one of an earlier release. It needs
// the primary, and the rights CREATE, ALTER and SELECT. It may run repeatedly, concurrently, and while locks are held.
//
// An update has to wait for the transactions that have used the table, such as a dump. It makes three
// attempts, each of which holds up the locks for at most a second, and then returns an error.
func Migrate(ctx context.Context, db *sql.DB) error {
	if db == nil {
		return fmt.Errorf("%w: mysqlstore.Migrate: the database is nil", guard.ErrInvalid)
	}
	for attempts := 1; ; attempts++ {
		switch err := migrateOnce(ctx, db); {
		case err == nil, matches(duplicate, err): // The table is new, or another migration came first.
			return nil
		case !matches(blocked, err):
			return fmt.Errorf("mysqlstore: migrate: %w", err)
		case attempts == 3:
			return fmt.Errorf("mysqlstore: migrate: a backup or a transaction is using the table holdfast; try again later: %w", err)
		}
		select {
		case <-time.After(time.Second): // Renewals catch up meanwhile.
		case <-ctx.Done():
		}
	}
}

func migrateOnce(ctx context.Context, db *sql.DB) error {
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	var current, primary bool
	switch err := conn.QueryRowContext(ctx, `SELECT `+hasInbox+`, `+writable+` LIMIT 1`).Scan(&current, &primary); {
	case err != nil || current:
		return err
	case !primary: // An administrator could change a replica, whose replication would then stop at the same step.
		return errReadOnly
	}
	// This closes the connection, so that its setting and lock do not reach the other users of db.
	defer func() { _ = conn.Raw(func(any) error { return driver.ErrBadConn }) }()
	_, _ = conn.ExecContext(ctx, `DO `+takeTurn) // Only scripts need it, and some clusters forbid it.
	for _, statement := range []string{shortWait, Schema(), addInbox} {
		if _, err := conn.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

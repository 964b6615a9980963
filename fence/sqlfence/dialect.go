package sqlfence

import (
	"fmt"
	"slices"
	"strings"
)

// Dialect is the SQL that a database speaks.
type Dialect string

// These are the dialects. MySQL is also that of MariaDB.
const (
	Postgres Dialect = "postgres"
	MySQL    Dialect = "mysql"
	SQLite   Dialect = "sqlite"
)

// quote lets the parts of a table's name be reserved words. The result names the same table as the name without
// quotes, which PostgreSQL would fold to lower case.
func (d Dialect) quote(table string) string {
	mark := "`"
	if d == Postgres {
		mark, table = `"`, strings.ToLower(table)
	}
	return mark + strings.ReplaceAll(table, ".", mark+"."+mark) + mark
}

// statements are what differs between databases. %table is the table.
type statements struct {
	schema string

	// raise stores the name, token and owner of each row in %rows, unless the table has a higher or the same token for
	// that name already. It locks the table's rows in the order of %rows, until the transaction ends.
	raise string

	numbersArguments bool // Its placeholders are $1, $2 and so on, and not question marks.

	// read returns name, token and owner of the row for one name, as they are now. It is empty if raise returns them.
	read string
}

// raiseFor returns the statement that raises n marks.
func (s statements) raiseFor(n int) string {
	rows := make([]string, n)
	for i := range rows {
		rows[i] = s.row(i)
	}
	return strings.Replace(s.raise, "%rows", strings.Join(rows, ", "), 1)
}

// readFor returns the statement that reads n marks. For a list after IN, MySQL may choose to scan the table, and
// would then lock the marks of all other names too.
func (s statements) readFor(n int) string {
	return strings.Join(slices.Repeat([]string{s.read}, n), " UNION ALL ")
}

// row returns the placeholders of the row with that index.
func (s statements) row(i int) string {
	if s.numbersArguments {
		return fmt.Sprintf("($%d, $%d::bigint, $%d)", 3*i+1, 3*i+2, 3*i+3)
	}
	return "(?, ?, ?)"
}

// upsert takes the grants from one of the two below it.
const (
	upsert = `INSERT INTO %table AS mark (name, token, owner) %grants
ON CONFLICT (name) DO UPDATE SET
	owner = CASE WHEN mark.token < excluded.token THEN excluded.owner ELSE mark.owner END,
	token = CASE WHEN mark.token < excluded.token THEN excluded.token ELSE mark.token END
RETURNING name, token, owner`

	always = `VALUES %rows`

	// Its own renewals and its release pass FOR KEY SHARE; who grants the name to somebody else
	// asks for the row FOR UPDATE. The advisory lock excludes nobody: it lets pgstore find this
	// transaction in pg_locks, where row locks do not appear.
	//
	// The lateral subquery runs once for each grant, in their order. With a plain join the planner could
	// reorder the grants, or take the advisory locks of other names.
	whileLeased = `SELECT presented.* FROM (VALUES %rows) presented (name, token, owner), LATERAL (
	SELECT FROM %leases lease, pg_try_advisory_xact_lock_shared(hashtextextended(lease.name, lease.tableoid::bigint))
	WHERE lease.name = presented.name AND lease.owner NOT IN ('', 'rest') AND presented.token BETWEEN lease.token AND lease.token + 63
		AND lease.expires > extract(epoch FROM clock_timestamp()) * 1000000
	FOR KEY SHARE) leased`
)

var dialects = map[Dialect]statements{
	Postgres: {
		schema: `CREATE TABLE IF NOT EXISTS %table (
	name  text COLLATE "C" PRIMARY KEY,
	token bigint NOT NULL,
	owner text NOT NULL
)`,
		raise:            upsert,
		numbersArguments: true,
	},
	SQLite: {
		schema: `CREATE TABLE IF NOT EXISTS %table (
	name  TEXT NOT NULL PRIMARY KEY,
	token INTEGER NOT NULL,
	owner TEXT NOT NULL
)`,
		raise: upsert,
	},
	MySQL: {
		schema: `CREATE TABLE IF NOT EXISTS %table (
	name  VARBINARY(512) NOT NULL PRIMARY KEY,
	token BIGINT NOT NULL,
	owner VARBINARY(255) NOT NULL
) ENGINE = InnoDB`,
		// INSERT IGNORE and an UPDATE would not do: the first takes a shared lock, and two
		// transactions that then want an exclusive one are a deadlock. Assignments are made
		// from left to right, so the token comes last. MySQL would prefer an alias of the row to
		// the function VALUES, but MariaDB has none.
		raise: `INSERT INTO %table (name, token, owner) VALUES %rows
ON DUPLICATE KEY UPDATE owner = IF(token < VALUES(token), VALUES(owner), owner), token = GREATEST(token, VALUES(token))`,
		// Without FOR UPDATE it may read what was there when the transaction began.
		read: `(SELECT name, token, owner FROM %table WHERE name = ? FOR UPDATE)`,
	},
}

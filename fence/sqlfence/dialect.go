package sqlfence

import "strings"

// Dialect is the SQL that a database speaks.
type Dialect string

// PostgreSQL, MariaDB and SQLite are tested. MySQL has the same SQL as MariaDB.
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

	// raise stores name, token and owner unless the row for name has a higher or the same
	// token already. The row stays locked until the transaction ends.
	raise string

	// read returns token and owner of the row for name, as they are now. It is empty if
	// raise returns them.
	read string
}

// upsert takes the grant from one of the two below it.
const (
	upsert = `INSERT INTO %table AS mark (name, token, owner) %grant
ON CONFLICT (name) DO UPDATE SET
	owner = CASE WHEN mark.token < excluded.token THEN excluded.owner ELSE mark.owner END,
	token = CASE WHEN mark.token < excluded.token THEN excluded.token ELSE mark.token END
RETURNING token, owner`

	always = `VALUES ($1, $2, $3)`

	// Its own renewals and its release pass FOR KEY SHARE; who grants the name to somebody else
	// asks for the row FOR UPDATE. The advisory lock excludes nobody: it lets pgstore find this
	// transaction in pg_locks, where row locks do not appear.
	whileLeased = `SELECT $1, $2::bigint, $3 FROM %leases lease, pg_try_advisory_xact_lock_shared(hashtextextended(name, lease.tableoid::bigint))
WHERE name = $1 AND owner NOT IN ('', 'rest') AND $2::bigint BETWEEN token AND token + 63 AND expires > extract(epoch FROM clock_timestamp()) * 1000000
FOR KEY SHARE`
)

var dialects = map[Dialect]statements{
	Postgres: {
		schema: `CREATE TABLE IF NOT EXISTS %table (
	name  text COLLATE "C" PRIMARY KEY,
	token bigint NOT NULL,
	owner text NOT NULL
)`,
		raise: upsert,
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
		// from left to right, so the token comes last.
		raise: `INSERT INTO %table (name, token, owner) VALUES (?, ?, ?)
ON DUPLICATE KEY UPDATE owner = IF(token < ?, ?, owner), token = GREATEST(token, ?)`,
		// Without FOR UPDATE it may read what was there when the transaction began.
		read: `SELECT token, owner FROM %table WHERE name = ? FOR UPDATE`,
	},
}

package mysqlstore

import (
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/cas"
	"github.com/holdfast-go/holdfast/guard/internal/safesql"
	"github.com/holdfast-go/holdfast/internal/optional"
)

type locks = cas.Store

// Store keeps locks in one database. It is a [guard.Store], [guard.Inspector], [guard.Saver],
// [guard.JobLister] and [guard.Checker]. All methods may be called concurrently.
type Store struct {
	*locks
	table   table
	address string
}

// dsnAddress finds the address in a DSN of go-sql-driver/mysql, and never a part of the password.
var dsnAddress = regexp.MustCompile(`(?:^|@)\w+\(([^@()]*)\)/[^@]*$`)

// dsnTLS finds the name of the TLS configuration in such a DSN, if it uses TCP.
var dsnTLS = regexp.MustCompile(`(?:^|@)tcp\([^@()]*\)/[^@]*[?&]tls=([^&@]+)[^@]*$`)

// builtInTLS lists the driver's own TLS configurations, which have no client certificate.
var builtInTLS = []string{"0", "1", "false", "true", "skip-verify", "preferred"}

var (
	_ optional.AgeTolerator    = (*Store)(nil)
	_ optional.FailoverCounter = (*Store)(nil)
	_ optional.CommandTargeter = (*Store)(nil)
)

// Open returns a Store on the database that sql.Open(driver, dsn) opens, which must be on the primary.
// It sends nothing yet.
//
// The Store opens up to 16 connections of its own, and 16 more while those do not answer.
// After a write has hung, it opens another from time to time, to look for a new primary.
// It takes no *sql.DB, because the transactions of
// the work could take all connections of a shared one, and keep a lock from being renewed.
func Open(driver, dsn string) (*Store, error) {
	address := dsnAddress.FindStringSubmatch(dsn)
	logins := new(logins)
	if address != nil && hasOwnTLS(dsn) {
		logins.tlsAddress = address[1]
	}
	s, err := newStore(func() (*sql.DB, error) { return safesql.Open(driver, dsn, logins.steps()) }, logins)
	if err != nil {
		if address == nil && slices.Contains(sql.Drivers(), driver) { // The driver may quote the password as an address.
			err = errors.New("the DSN must have the form user:password@tcp(host:port)/database")
		}
		return nil, fmt.Errorf("%w: mysqlstore.Open: %w", guard.ErrInvalid, err)
	}
	if address != nil {
		s.address = address[1]
	}
	return s, nil
}

// hasOwnTLS reports whether dsn names a TLS configuration of the user's, which may have a client certificate.
func hasOwnTLS(dsn string) bool {
	name := dsnTLS.FindStringSubmatch(dsn)
	return name != nil && !slices.Contains(builtInTLS, strings.ToLower(name[1]))
}

// OpenConnector is like [Open], but has c make each connection, so c can supply a password that changes.
// The Store never closes c. An error or panic of c is treated like one of the driver: a secret manager
// that is down, for example, is an outage. So is any certificate error of c, since it may be about the
// secret manager. A nil c is a [guard.ErrInvalid].
func OpenConnector(c driver.Connector) (*Store, error) {
	if c == nil {
		return nil, fmt.Errorf("%w: mysqlstore.OpenConnector: the connector is nil", guard.ErrInvalid)
	}
	logins := new(logins)
	s, err := newStore(func() (*sql.DB, error) { return safesql.OpenConnector(c, logins.steps()), nil }, logins)
	if err != nil {
		return nil, err
	}
	s.table.connector = true
	return s, nil
}

func newStore(open func() (*sql.DB, error), logins *logins) (*Store, error) {
	db, err := open()
	if err != nil {
		return nil, err
	}
	s := &Store{table: table{newPool(db, open, logins)}}
	s.locks = cas.New(s.table)
	return s, nil
}

// Close closes the connections. Close the Guard first, since it releases its locks.
func (s *Store) Close() error { return errors.Join(s.locks.Close(), s.table.close()) }

// Failovers returns how often the Store has moved to another primary; see [guard.Store].
func (s *Store) Failovers() int { return s.table.primary.Moves() }

// Address implements [guard.Checker]. It is empty if the DSN names no server, and after [OpenConnector].
func (s *Store) Address() string { return s.address }

// CommandTarget tells package lockpage the kind of store. It returns no URL, which would need credentials.
func (*Store) CommandTarget() (kind string, urls, flags []string) { return "MySQL", nil, nil }

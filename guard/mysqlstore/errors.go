package mysqlstore

import (
	"context"
	"errors"
	"fmt"
	"regexp"

	"github.com/holdfast-go/holdfast/guard/internal/safesql"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/advice"
)

// The driver is not imported, so errors are recognized by their text.
//
// Source: https://dev.mysql.com/doc/mysql-errors/8.4/en/server-error-reference.html
var (
	conflicted = regexp.MustCompile(`^Error (1020|1062|1213)\b`) // changed row, duplicate key, deadlock
	blocked    = regexp.MustCompile(`^Error 1205\b`)             // lock wait timeout
	duplicate  = regexp.MustCompile(`^Error 1060\b`)             // column
	noTable    = regexp.MustCompile(`^Error 1146\b`)
	noColumn   = regexp.MustCompile(`^Error 1054\b`)
	denied     = regexp.MustCompile(`^Error (1142|1143)\b`)                                                                       // missing right
	refused    = regexp.MustCompile(`^Error (1044|1045|1046|1049|1130|1193|1231|1698|1820|1862|3118|3159|4151)\b`)                // login, database or parameter
	full       = regexp.MustCompile(`^Error (1040|1203|1226)\b`)                                                                  // too many connections
	mistyped   = regexp.MustCompile(`^Error (1064|1115|1229|1232|1238|1253|1273|1298)\b|^unknown collation|^this user requires `) // a parameter of the DSN
	untrusted  = regexp.MustCompile(`x509: |does not support TLS|remote error: tls: (.*certificate|handshake failure)|tls: .*protocol version`)
	anyTLS     = regexp.MustCompile(`\btls: `)
	noTLS      = regexp.MustCompile(`^TLS requested but server does not support TLS$`)
	hungUp     = regexp.MustCompile(`^(invalid|bad) connection$|^write tcp .*(broken pipe|connection reset by peer)$`)
)

var (
	errAutocommit = errors.New("autocommit is off; add autocommit=1 to the parameters of the connection")
	errReadOnly   = errors.New("the server is read-only, as a replica is; connect to the primary")
)

// unsentError reports that an attempt got no connection.
type unsentError struct{ error }

func (e unsentError) Unwrap() error { return e.error }

// connectorError is a TLS error of the user's connector. The driver adds no text of its own to those of
// crypto/tls, so it may be about another service, whose certificate says nothing about the database.
type connectorError struct{ error }

func (e connectorError) Unwrap() error { return e.error }

// rejectsTLS reports whether the client or the server has rejected the other's certificate or TLS settings.
func rejectsTLS(err error) bool {
	return matches(untrusted, err) || errors.Is(err, errCertificate)
}

// brokeHandshake reports whether a login has failed in its TLS handshake. That includes errors which may pass by
// themselves, as when a client reads its key and its certificate in the middle of their rotation.
func brokeHandshake(err error) bool { return rejectsTLS(err) || matches(anyTLS, err) }

// matches also examines the errors that err wraps, since a connector may add a text of its own.
func matches(text *regexp.Regexp, err error) bool {
	for ; err != nil; err = errors.Unwrap(err) {
		if text.MatchString(err.Error()) {
			return true
		}
	}
	return false
}

// classify notes the outcome of a statement. Whatever shows a wrong setup is an outage at first if the
// same thing has worked before: a password may be in rotation, or a dump may be replacing the table.
func (p *pool) classify(verb string, err error) error {
	switch {
	case err == nil:
		p.access.Accepted()
		p.rights[verb].Accepted()
		return nil
	case matches(noTable, err):
		return unprepared(&p.access, advice.MySQLSchema, err)
	case matches(noColumn, err):
		return unprepared(p.rights[verb], advice.MySQLLayout, err)
	case matches(denied, err):
		return unprepared(p.rights[verb], advice.MySQLGrant, err)
	case matches(refused, err), matches(mistyped, err):
		return p.refusal(err) // The other connections stay, since they may be the only ones that work.
	case !p.access.Worked() && !errors.As(err, new(connectorError)) && rejectsTLS(err):
		return p.refusal(err)
	case matches(blocked, err):
		return fmt.Errorf("a backup or a transaction has locked the table holdfast or a row of it: %w", err)
	case matches(full, err):
		return err // A connection that the store closed might go to another client.
	case errors.Is(err, safesql.ErrFormerPrimary):
		return err // The idle connections lead to its successor.
	case errors.As(err, new(unsentError)), errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return err // The idle connections may be new. After a silent statement, sendOn has dropped the old ones.
	}
	if errors.Is(err, errReadOnly) {
		p.primary.StepDown()
	}
	p.dropIdle()
	if errors.Is(err, errAutocommit) {
		return p.refusal(err)
	}
	return err
}

func (p *pool) refusal(err error) error {
	if p.access.Passing() {
		return err
	}
	return storekit.MaybeGranted(p.access.Refused(err)) // The statement may have been sent on another connection before.
}

func unprepared(a *storekit.Access, cure advice.Text, err error) error {
	err = fmt.Errorf("%w: %w", cure, err)
	if a.Passing() {
		return err
	}
	return storekit.NotSetUp(err)
}

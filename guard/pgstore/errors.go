package pgstore

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/advice"
)

const poolAdvice = "behind PgBouncer, locks need a separate pool: give them a database alias or a user of their own"

const timeoutAdvice = "with several hosts, each has 2 s for a login unless the URL sets connect_timeout; " + poolAdvice

var (
	errSilent = fmt.Errorf("%w (%s)", storekit.ErrSilent, poolAdvice)
	errStale  = errors.New("the connection is of no use any more")

	// errBadURL replaces the syntax errors of lib/pq, which quote the password.
	errBadURL = errors.New("the driver cannot parse the URL or connection string; check its scheme, escape the password, " +
		"and give lib/pq the ports of several hosts as ?port=")
)

// SQLSTATEs, which the errors of pgx and of lib/pq both have a method for.
// Source: https://www.postgresql.org/docs/current/errcodes-appendix.html
const (
	serializationFailure  = "40001"
	insufficientPrivilege = "42501"
	unknownStatement      = "26000"
	duplicateStatement    = "42P05"
	readOnly              = "25006" // another server has become the primary
	tooManyConnections    = "53300"
	cannotConnectNow      = "57P03"
	serverEnds            = "57P0" // and one digit more
	connectionClass       = "08"   // PgBouncer reports a broken server connection with this class.
)

// missing are the SQLSTATEs of an unknown function, table and schema.
var missing = []string{"42883", "42P01", "3F000"}

// badLogin are those of a role that is unknown or not admitted, a wrong password, and an unknown database.
var badLogin = []string{"28000", "28P01", "3D000"}

// pooledLogin are the messages with which PgBouncer refuses a client, or reports that the server has
// refused it. They have no SQLSTATE of their own.
var pooledLogin = []string{"authentication failed", "is not permitted to log in", "pg_hba.conf", "permission denied for database"}

func sqlState(err error) string {
	if e, ok := errors.AsType[interface {
		error
		SQLState() string
	}](err); ok {
		return e.SQLState()
	}
	return ""
}

// connectError reports that a statement was not sent because it got no connection.
type connectError struct {
	error

	// mayShare is set for a read if the server has no room for a further connection, but the store has one there.
	mayShare bool
}

func (e *connectError) Unwrap() error { return e.error }

// badParameter are the SQLSTATEs of a parameter in the URL that is unknown, has a wrong value, cannot be
// changed, or is malformed.
var badParameter = []string{"42704", "22023", "55P02", "42601"}

// badSetup are the messages of configuration errors that have no SQLSTATE of their own.
var badSetup = []string{
	"no such database", "unsupported startup parameter", "SSL required", // PgBouncer
	"cannot parse `", "server refused TLS connection", // pgx
	"wrong value for", "unsupported sslmode", "SSL is not enabled on the server", // lib/pq
	"x509: certificate signed by unknown authority", "x509: certificate is valid for", "x509: cannot validate certificate for",
	"x509: certificate is not valid for any names", "x509: certificate relies on legacy Common Name",
}

// misconfigured reports whether every attempt to connect failed for a reason that waiting cannot cure.
// A driver may try several hosts, each with and without TLS, and one of them may only be restarting.
func misconfigured(err error) bool {
	var joined interface{ Unwrap() []error }
	if errors.As(err, &joined) {
		return !slices.ContainsFunc(joined.Unwrap(), func(attempt error) bool { return !misconfigured(attempt) })
	}
	return slices.Contains(badParameter, sqlState(err)) || mentions(err, badSetup) || mentions(err, pooledLogin)
}

func mentions(err error, texts []string) bool {
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(err.Error(), text) })
}

// refusesLogin reports whether the server has turned the connection down, and not only a statement.
// PgBouncer logs in to the server when it has a statement for it, so unsent may be false even then.
func refusesLogin(err error, unsent bool) bool {
	code := sqlState(err)
	return !notReady(err) && (slices.Contains(badLogin, code) || unsent && code == insufficientPrivilege ||
		code != "" && mentions(err, pooledLogin) && misconfigured(err))
}

// ofDriver reports whether err is known to come from the server, pgx or lib/pq. Any other error of a
// user's connector may be about another service, whose certificate or password says nothing about ours.
func ofDriver(err error) bool {
	return sqlState(err) != "" || mentions(err, []string{"failed to connect to `", "pq: "})
}

// notReady reports whether any attempt to connect found a server that is full, starting or stopping.
func notReady(err error) bool {
	var joined interface{ Unwrap() []error }
	if errors.As(err, &joined) {
		return slices.ContainsFunc(joined.Unwrap(), notReady)
	}
	code := sqlState(err)
	return code == tooManyConnections || code == cannotConnectNow
}

// isBadURL reports whether lib/pq has found a syntax error. It takes a URL with another scheme for a list of keywords.
func isBadURL(err error) bool {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Op == "parse"
	}
	return strings.Contains(err.Error(), "in connection info string")
}

// timedOut reports whether any attempt to connect has run out of time. pgx limits it by a context, and lib/pq by its socket.
func timedOut(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
}

// unprepared reports whether a pooler has sent a statement to a connection that has not prepared it.
func unprepared(err error) bool {
	code := sqlState(err)
	return code == unknownStatement || code == duplicateStatement || strings.Contains(err.Error(), "bind message ")
}

// breaks reports whether a connection is useless after err. Its statement may have been committed.
func breaks(err error) bool {
	code := sqlState(err)
	return code == "" || code == readOnly || strings.HasPrefix(code, serverEnds) || strings.HasPrefix(code, connectionClass) && !unprepared(err)
}

// rollbacks begin the SQLSTATEs with which the server itself fails a statement. The classes 58 and XX are
// missing because a pooler may report its own trouble with them, and 40003 means that the outcome is unknown.
var rollbacks = []string{"0A", "2", "3", serializationFailure, "40P01", "42", "53", "54", "55", "57014", "P0"}

// rolledBack reports whether a statement that was sent is known to have changed nothing.
func rolledBack(err error) bool {
	code := sqlState(err)
	isListed := slices.ContainsFunc(rollbacks, func(start string) bool { return strings.HasPrefix(code, start) })
	return !breaks(err) && (isListed || unprepared(err))
}

// mayBeOneCall reports whether a statement was rolled back for a reason that only one of its calls may have.
func mayBeOneCall(err error) bool {
	_, unsent := errors.AsType[*connectError](err)
	code := sqlState(err)
	return !unsent && rolledBack(err) && !slices.Contains(missing, code) && code != insufficientPrivilege
}

// explain turns the outcome of a statement into the store's error. access is that of the statement: what
// has worked before may be missing for a moment, as during a restore, and anything else was never set up.
func (s *Store) explain(ctx context.Context, access *storekit.Access, err error) error {
	unsent, _ := errors.AsType[*connectError](err)
	switch code := sqlState(err); {
	case err == nil:
		s.login.Accepted()
		return nil
	case unsent != nil && s.connector && !ofDriver(err) && ctx.Err() == nil:
	case unsent != nil && isBadURL(err):
		return s.setupError(errBadURL)
	case refusesLogin(err, unsent != nil):
		return s.login.Refused(err)
	case code == insufficientPrivilege && unsent == nil:
		return access.Refused(fmt.Errorf("%w: %w", advice.PostgresGrant(s.schema), err))
	case slices.Contains(missing, code) && access.Passing():
	case slices.Contains(missing, code):
		return storekit.NotSetUp(fmt.Errorf("%w: %w", advice.PostgresSchema(s.schema), err))
	case mentions(err, []string{"unsupported startup parameter: search_path", "unsupported startup parameter: options", "parameter in options: search_path"}):
		return s.login.Refused(fmt.Errorf("%w: %w", advice.PgBouncerSearchPath, err))
	case strings.Contains(err.Error(), "bouncer config error"):
		return s.setupError(fmt.Errorf("PgBouncer has no such database, or no user for it: %w", err))
	case strings.Contains(err.Error(), "query_wait_timeout"):
		err = fmt.Errorf("%w (%s)", err, poolAdvice)
	case unprepared(err):
		return fmt.Errorf("%w: %w: %w", guard.ErrUnavailable, advice.PgBouncerStatements, err)
	case unsent != nil && misconfigured(unsent):
		return s.setupError(err)
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case unsent != nil && s.severalHosts && timedOut(err):
		err = fmt.Errorf("%w (%s)", err, timeoutAdvice)
	}
	return fmt.Errorf("%w: %w", guard.ErrUnavailable, err)
}

// setupError makes err permanent unless the store's settings have worked before. In that case the server
// is being changed, as in a rotation of certificates.
func (s *Store) setupError(err error) error {
	if s.pool.served.Load() > 0 {
		return fmt.Errorf("%w: %w", guard.ErrUnavailable, err)
	}
	return storekit.Permanent(err)
}

// SilenceAdvice returns what package guard adds to a [guard.LostError] if a renewal got no answer.
func (*Store) SilenceAdvice() string { return poolAdvice }

package mysqlstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/safesql"
)

var errCertificate = errors.New("the server is up but closes each login, as it does when it rejects the TLS client certificate")

// connectorError is a TLS error of the user's connector. The driver adds no text of its own to those of
// crypto/tls, so it may be about another service, whose certificate says nothing about the database.
type connectorError struct{ error }

func (e connectorError) Unwrap() error { return e.error }

// connect takes a connection from the pool, and explains a first login that the server has closed.
//
// With TLS 1.3 a server rejects a client certificate after the handshake, and the driver then only logs
// the alert. Its error is the same as for a proxy without backends. Such a proxy sends no greeting.
func (p *pool) connect(ctx context.Context) (*sql.Conn, error) {
	conn, err := safesql.Conn(ctx, p.db)
	if p.connector && matches(untrusted, err) && !matches(noTLS, err) {
		return nil, connectorError{err}
	}
	if p.access.Worked() || !closedLogin(err) {
		return conn, err
	}
	// Each test runs twice in a row, because a balancer may alternate between a live and a dead backend.
	// The logins come last, because the server may have started just now.
	if p.tlsAddress == "" || !greets(ctx, p.tlsAddress) || !greets(ctx, p.tlsAddress) {
		return nil, fmt.Errorf("the connection was closed during the login; the server is not ready, or rejects a TLS client certificate: %w", err)
	}
	for range 2 {
		if conn, err = safesql.Conn(ctx, p.db); !closedLogin(err) {
			return conn, err
		}
	}
	return nil, fmt.Errorf("%w: %w", errCertificate, err)
}

// closedLogin ignores wrapped errors, such as that of [limitLockWaits], which follows a successful login.
func closedLogin(err error) bool { return err != nil && hungUp.MatchString(err.Error()) }

// greets reports whether a server at the address offers a login. It sends nothing.
//
// Source: https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_connection_phase_packets_protocol_handshake_v10.html
func greets(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if _, _, err := net.SplitHostPort(address); err != nil {
		address = net.JoinHostPort(address, "3306")
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	var start [5]byte // Three bytes of length precede the sequence number and the protocol version.
	_, err = io.ReadFull(conn, start[:])
	return err == nil && start[3] == 0 && start[4] == 10
}

package mysqlstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/safesql"
)

var errCertificate = errors.New("the server is up but closes each login, as it does when it rejects the TLS client certificate")

// logins sees each login of a pool, and keeps those that fail in their TLS handshake from getting the host blocked.
type logins struct {
	tlsAddress string // It is set if the DSN may have a client certificate.
	pause      handshakePause

	// examining lets only one closed login be examined at a time, since that breaks off up to four more handshakes.
	examining sync.Mutex
}

// steps returns what the store adds to the opening of each connection.
func (l *logins) steps() safesql.Login {
	return safesql.Login{Around: l.try, Setup: []string{limitLockWaits}}
}

// try calls login unless logins pause. During a pause it returns the error of the last handshake.
func (l *logins) try(ctx context.Context, login func() error) error {
	isRetry, err := l.pause.takeTurn()
	if err != nil {
		return err
	}
	err = login()
	if closedLogin(err) && l.tlsAddress != "" {
		l.examining.Lock()
		defer l.examining.Unlock()
		err = l.examine(ctx, login, err)
	}
	l.pause.note(err, isRetry)
	if closedLogin(err) {
		return fmt.Errorf("the connection was closed during the login; the server is not ready, or rejects a TLS client certificate: %w", err)
	}
	return err
}

// examine finds out whether the server has closed a login because of the client certificate. It may log in again.
//
// With TLS 1.3 a server rejects a client certificate after the handshake, and the driver then only logs
// the alert. Its error is the same as for a proxy without backends. Such a proxy sends no greeting.
func (l *logins) examine(ctx context.Context, login func() error, closed error) error {
	rejected := fmt.Errorf("%w: %w", errCertificate, closed)
	if errors.Is(l.pause.cause(), errCertificate) {
		return rejected
	}
	// Each test runs twice in a row, because a balancer may alternate between a live and a dead backend.
	// The logins come last, because the server may have started just now.
	for range 2 {
		if !greets(ctx, l.tlsAddress) {
			return closed
		}
	}
	for range 2 {
		if err := login(); !closedLogin(err) {
			return err
		}
	}
	return rejected
}

// closedLogin reports whether the server has hung up. It ignores wrapped errors, which have been explained.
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

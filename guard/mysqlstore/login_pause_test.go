package mysqlstore_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/mysqlstore"
)

var errExpired = errors.New("tls: failed to verify certificate: x509: certificate has expired or is not yet valid")

// keepListing has that many callers send a query at each interval, and returns when d has passed.
func keepListing(t *testing.T, s *mysqlstore.Store, callers int, every, d time.Duration) {
	t.Helper()
	var all sync.WaitGroup
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(every) {
		for range callers {
			all.Go(func() { _ = list(t.Context(), s) })
		}
	}
	all.Wait()
}

// timeToRecover returns how long it takes until a query succeeds.
func timeToRecover(t *testing.T, s *mysqlstore.Store) time.Duration {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	began := time.Now()
	for list(ctx, s) != nil {
		require.NoError(t, ctx.Err())
	}
	return time.Since(began)
}

// The server blocks a host after 100 broken handshakes, which used to take ten seconds.
func TestAnHourOfTLSErrorsStaysBelowTheServersLimit(t *testing.T) {
	for _, text := range []string{
		errExpired.Error(),
		"remote error: tls: unknown certificate authority",
		"remote error: tls: handshake failure",
		"remote error: tls: protocol version not supported",
		"tls: server selected unsupported protocol version 302",
		"tls: private key does not match public key",
		"TLS requested but server does not support TLS",
	} {
		cause := errors.New(text)
		behindProxy(t, cause, func(t *testing.T, p *proxy, s *mysqlstore.Store) {
			keepListing(t, s, 1, time.Second/4, 10*time.Second)
			keepListing(t, s, 1, 2*time.Second, time.Hour-10*time.Second)
			assert.EqualValues(t, 37, p.dials.Load(), text)
			assert.ErrorIs(t, list(t.Context(), s), cause)
		})
	}
}

// A certificate expires while connections are open, so statements go on succeeding between the dials.
func TestOpenConnectionsDoNotEndThePauseOfLogins(t *testing.T) {
	behindProxy(t, nil, func(t *testing.T, p *proxy, s *mysqlstore.Store) {
		listAtOnce(t, s, 1)
		p.err.Store(&errExpired)
		keepListing(t, s, 40, 10*time.Second, time.Hour)
		assert.Less(t, p.dials.Load(), int32(60))
		assert.NoError(t, list(t.Context(), s))
	})
}

func TestTheRecoveryFromATLSErrorTakesNoLongerThanTheErrorOrTwoMinutes(t *testing.T) {
	const margin = time.Second // for the first pause, and the 100 ms between dials
	behindProxy(t, nil, func(t *testing.T, p *proxy, s *mysqlstore.Store) {
		for _, lasts := range []time.Duration{10 * time.Minute, time.Second, 8 * time.Second} { // Each success resets the pause.
			p.err.Store(&errExpired)
			keepListing(t, s, 1, time.Second/4, lasts)
			p.pass()
			assert.Less(t, timeToRecover(t, s), min(lasts, 2*time.Minute)+margin, "after %v", lasts)
			time.Sleep(2 * time.Minute) // The idle connection is closed.
		}
	})
}

// The pause grows unnoticed while the open connections work, and the server then drops them for its new certificate.
func TestThePauseStartsOverWhenTheLastConnectionIsLost(t *testing.T) {
	for _, stillExpired := range []time.Duration{0, 5 * time.Second, time.Hour} {
		behindProxy(t, nil, func(t *testing.T, p *proxy, s *mysqlstore.Store) {
			listAtOnce(t, s, 1)
			p.err.Store(&errExpired)
			keepListing(t, s, 2, 2*time.Second, 5*time.Minute)

			p.closed.Store(p.dialed.Load())
			keepListing(t, s, 1, time.Second, stillExpired)
			assert.Less(t, p.dials.Load(), int32(50))
			p.pass()
			assert.Less(t, timeToRecover(t, s), min(stillExpired, 2*time.Minute)+time.Second, "after %v", stillExpired)
		})
	}
}

func TestAServerThatRestartsForANewCertificateIsFoundAtOnce(t *testing.T) {
	behindProxy(t, errExpired, func(t *testing.T, p *proxy, s *mysqlstore.Store) {
		keepListing(t, s, 1, time.Second, 10*time.Minute)
		p.err.Store(new(errors.New("connect: connection refused")))
		keepListing(t, s, 1, time.Second, 2*time.Minute)
		p.pass()
		assert.Less(t, timeToRecover(t, s), time.Second/4)
	})
}

func TestOtherErrorsOfALoginBeginNoPause(t *testing.T) {
	for _, cause := range []error{errHungUp, errors.New("connect: connection refused"), errors.New("Error 1045: Access denied")} {
		behindProxy(t, cause, func(t *testing.T, p *proxy, s *mysqlstore.Store) {
			keepListing(t, s, 1, time.Second, 10*time.Minute)
			p.pass()
			assert.Less(t, timeToRecover(t, s), time.Second/4, cause)
		})
	}
}

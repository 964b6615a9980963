package redisstore

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard/redisstore/internal/lane"
	"github.com/holdfast-go/holdfast/internal/advice"
)

// Together the first two fit into the second that a call without waiting may take.
const (
	suspectAfter = 200 * time.Millisecond // without an answer over TLS
	probeLimit   = 500 * time.Millisecond // for each connection of a tlsProbe
	verdictLife  = 5 * time.Second
)

// tlsProbe finds out whether only one of client and server uses TLS. The client's errors do not
// show it: Redis hangs up on plain text and ignores a handshake, as a proxy does in an outage.
// The probe connects to the client's own address, and sends only PING or a handshake.
type tlsProbe struct {
	network, addr string
	config        *tls.Config // the client's

	mu      sync.Mutex
	verdict func() error
	since   time.Time
}

// newTLSProbe returns nil if the client has a dialer of its own, which may ignore the address.
func newTLSProbe(rdb redis.UniversalClient) *tlsProbe {
	switch c := rdb.(type) {
	case *redis.Client:
		// go-redis has filled in its default by now, which only the name of the function reveals.
		o := c.Options()
		if dialer := runtime.FuncForPC(reflect.ValueOf(o.Dialer).Pointer()).Name(); strings.Contains(dialer, "/go-redis/") && strings.Contains(dialer, ".NewDialer.") {
			return &tlsProbe{network: o.Network, addr: o.Addr, config: o.TLSConfig}
		}
	case *redis.ClusterClient:
		if o := c.Options(); o.Dialer == nil && len(o.Addrs) > 0 {
			return &tlsProbe{network: "tcp", addr: o.Addrs[0], config: o.TLSConfig}
		}
	}
	return nil
}

// sendFirst is send for a store that has never had an answer.
func (e *engine) sendFirst(ctx context.Context, op *operation, name string, q *lane.Request, r *result) error {
	if e.tls.config != nil {
		var cancel context.CancelCauseFunc
		ctx, cancel = context.WithCancelCause(ctx)
		defer cancel(nil)
		defer time.AfterFunc(suspectAfter, func() {
			if err := e.tls.mismatch(); err != nil && !e.lanes.Reached() {
				cancel(unavailable(name, err, true))
			}
		}).Stop()
	}
	err := e.send(ctx, op, name, q, r)
	if e.tls.config == nil && lane.IsBroken(err) || isPlainRefusal(err) {
		_, why := await(ctx, func(context.Context) (struct{}, error) { return struct{}{}, e.tls.mismatch() })
		if errors.Is(why, advice.RedisTLS) || errors.Is(why, advice.RedisNoTLS) {
			return unavailable(name, why, true)
		}
	}
	return err
}

// mismatch returns the verdict of a recent probe, which all callers share.
func (p *tlsProbe) mismatch() error {
	p.mu.Lock()
	if time.Since(p.since) > verdictLife {
		p.verdict, p.since = sync.OnceValue(p.run), time.Now()
	}
	verdict := p.verdict
	p.mu.Unlock()
	return verdict()
}

// run sends PING before and after the handshake, so that a server which starts or stops
// meanwhile is not misjudged.
func (p *tlsProbe) run() error {
	switch {
	case p.config == nil && lane.IsBroken(p.try(ping)) && isTLSAnswer(p.try(p.handshake)) && lane.IsBroken(p.try(ping)):
		return advice.RedisTLS
	case p.config != nil && p.try(ping) == nil && isNotUnderstood(p.try(p.handshake)) && p.try(ping) == nil:
		return advice.RedisNoTLS
	}
	return nil
}

var errNoConnection = errors.New("no connection")

func (p *tlsProbe) try(talk func(net.Conn) error) error {
	conn, err := (&net.Dialer{Timeout: probeLimit}).DialContext(background, p.network, p.addr)
	if err != nil {
		return errNoConnection // A time-out here says nothing about the protocol.
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(probeLimit)) // If the connection is broken, talk fails too.
	return talk(conn)
}

// ping returns nil if the server answers in plain RESP, even with an error. The exceptions are two
// errors that Dragonfly also sends in plain text on a TLS port.
func ping(conn net.Conn) error {
	if _, err := io.WriteString(conn, "*1\r\n$4\r\nPING\r\n"); err != nil {
		return err
	}
	line, err := bufio.NewReader(io.LimitReader(conn, 128)).ReadString('\n')
	switch {
	case line == "":
		return err
	case strings.Contains(line, "max number of clients"):
		return errNoConnection
	case line[0] == '+', line[0] == '-' && !strings.Contains(line, "Bad TLS header"):
		return nil
	}
	return io.EOF // A TLS server may send an alert before it hangs up.
}

func (p *tlsProbe) handshake(conn net.Conn) error {
	host, _, _ := net.SplitHostPort(p.addr) // Without a host the handshake fails, and there is no verdict.
	return tls.Client(conn, &tls.Config{ServerName: host, MinVersion: tls.VersionTLS12}).HandshakeContext(background)
}

// isNotUnderstood reports whether a handshake has failed as it does on a server without TLS.
func isNotUnderstood(err error) bool { return lane.IsTimeout(err) || isPlainRefusal(err) }

// isPlainRefusal reports whether a handshake was answered by an error in plain RESP. Package tls
// keeps five bytes of it, which do not tell a server without TLS from one with too many clients.
func isPlainRefusal(err error) bool {
	record, ok := errors.AsType[tls.RecordHeaderError](err)
	return ok && string(record.RecordHeader[:]) == "-ERR "
}

func isTLSAnswer(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return err == nil || untrusted || isTLSRejection(err)
}

// isTLSRejection reports whether the server has rejected the client's certificate or TLS version.
// Package tls exports no type for the alerts that it receives.
func isTLSRejection(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error" && (strings.Contains(op.Error(), "certificate") || strings.Contains(op.Error(), "protocol version"))
}

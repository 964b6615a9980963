package redisstore_test

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/retry"
)

const (
	badTLSHeader = "-ERR Bad TLS header, double check if you enabled TLS for your client.\r\n"
	serverFull   = "-ERR max number of clients reached\r\n"
)

// tlsClientOf returns a TLS client of a server that has one plain reply to a command and one to a handshake.
func tlsClientOf(t *testing.T, toCommand, toHandshake string) *redis.Client {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	serve := func(conn net.Conn) {
		defer conn.Close()
		context.AfterFunc(t.Context(), func() { _ = conn.Close() })
		first, reply := make([]byte, 1), toHandshake
		if _, _ = conn.Read(first); first[0] == '*' {
			reply = toCommand
		}
		_, _ = io.WriteString(conn, reply)
		_, _ = io.Copy(io.Discard, conn)
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go serve(conn)
		}
	}()
	rdb := redis.NewClient(&redis.Options{Addr: listener.Addr().String(), TLSConfig: &tls.Config{MinVersion: tls.VersionTLS12}})
	t.Cleanup(func() { _, _ = rdb.Close(), listener.Close() })
	return rdb
}

// Dragonfly sends these errors in plain text on its TLS port.
func TestPlainErrorsOfABusyTLSServerAreAnOutage(t *testing.T) {
	t.Parallel()
	for name, rdb := range map[string]*redis.Client{
		"too many clients": tlsClientOf(t, serverFull, serverFull),
		"slow handshake":   tlsClientOf(t, badTLSHeader, ""),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			_, err := newStore(t, rdb).Acquire(ctx, request("x"))
			require.Error(t, err)
			require.False(t, retry.IsPermanent(err), err)
		})
	}
}

func TestPlainErrorsOfAServerWithoutTLSArePermanent(t *testing.T) {
	t.Parallel()
	failsForGood(t, tlsClientOf(t, "+PONG\r\n", "-ERR Protocol error\r\n"), "does not use TLS")
}

package httpadapter

import (
	"cmp"
	"net"
	"net/http"
)

// Reset closes the connection under w with a TCP reset. HTTP/1.0 has no other way to show that a body without a
// Content-Length is incomplete, because an orderly close is its regular end. A connection that cannot be reset, such
// as a Unix socket, is only closed.
//
// Reset reports whether it has hijacked the connection. The server then does not clean up for the request, logs each
// further write, and panics at a Flush.
func Reset(w http.ResponseWriter) (hijacked bool) {
	server := stopServersWriter(w)
	return server != nil && hijackAndReset(server)
}

// ResetIfConnected is [Reset], unless the server has seen the client hang up. It misses that if somebody has
// received from the channel of CloseNotify.
func ResetIfConnected(w http.ResponseWriter) (hijacked bool) {
	server := stopServersWriter(w)
	notifier, ok := server.(interface{ CloseNotify() <-chan bool })
	if !ok {
		return false
	}
	hungUp := len(notifier.CloseNotify()) > 0 // The request's context would also end for other reasons.
	return !hungUp && hijackAndReset(server)
}

// stopServersWriter returns the innermost writer under w, or nil if it cannot make its writes fail. That writer may
// then record a separate response, whose failure is not the client's concern.
//
// The wrappers are left out because gin's refuses to hijack once the body has begun. The writes have to fail because
// Hijack flushes, which must neither block nor send more of the response.
func stopServersWriter(w http.ResponseWriter) http.ResponseWriter {
	for inner := w; inner != nil; inner = wrappedBy(inner) {
		w = inner
	}
	if StopWrites(w) != nil {
		return nil
	}
	return w
}

func hijackAndReset(server http.ResponseWriter) (hijacked bool) {
	conn, _, err := http.NewResponseController(server).Hijack()
	if err != nil {
		return false
	}
	// The socket is closed first, or TLS would announce an orderly end. An error means that it is closed already.
	if tcp := socketOf(conn); tcp != nil {
		_ = tcp.SetLinger(0) // Source: SO_LINGER, https://pkg.go.dev/net#TCPConn.SetLinger
		_ = tcp.Close()
	}
	_ = conn.Close()
	return true
}

// socketOf returns the TCP connection under conn, or nil. It passes TLS, and the wrappers that embed a connection,
// such as that of netutil.LimitListener.
func socketOf(conn net.Conn) *net.TCPConn {
	switch layer := conn.(type) {
	case nil:
		return nil
	case *net.TCPConn:
		return layer
	case interface{ NetConn() net.Conn }:
		return socketOf(layer.NetConn())
	}
	return socketOf(cmp.Or(fieldOf[net.Conn](conn, "Conn"), fieldOf[net.Conn](conn, "TCPConn")))
}

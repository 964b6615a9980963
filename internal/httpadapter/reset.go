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
// further write, and panics at a Flush. Reset therefore leaves the connection alone if the client has hung up.
func Reset(w http.ResponseWriter) (hijacked bool) {
	// The wrappers are left out because gin's refuses to hijack once the body has begun.
	server := innermost(w)
	// Hijack flushes, which must neither block nor send more of the response. And a writer without a deadline may
	// record a separate response, whose failure is not the client's concern.
	if StopWrites(server) != nil || hasHungUp(server) {
		return false
	}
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

func innermost(w http.ResponseWriter) http.ResponseWriter {
	for inner := w; inner != nil; inner = wrappedBy(inner) {
		w = inner
	}
	return w
}

// hasHungUp reports whether the server has seen the client leave. It returns false if a handler has already received
// the value from CloseNotify. The request's context is of no use here, because it also ends for other reasons.
func hasHungUp(server http.ResponseWriter) bool {
	notifier, ok := server.(interface{ CloseNotify() <-chan bool })
	return ok && len(notifier.CloseNotify()) > 0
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

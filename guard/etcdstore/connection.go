package etcdstore

import (
	"context"
	"strings"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// connectionError says why the client is connected to no node.
type connectionError struct {
	cause     string
	permanent bool
}

func (e *connectionError) Error() string { return "no connection to etcd: " + e.cause }

// disconnected returns nil unless the client has failed to connect to every node. The client's own
// requests wait for a connection, and then report only that their time is up.
func (s *Store) disconnected(ctx context.Context) *connectionError {
	conn := s.client.ActiveConnection()
	switch {
	case conn == nil:
		return nil
	case conn.GetState() == connectivity.Shutdown:
		return &connectionError{"the client is closed", true}
	case conn.GetState() != connectivity.TransientFailure:
		return nil
	}
	// In this state gRPC sends nothing, and returns the error of its last attempt to connect.
	local, cancel := context.WithTimeout(context.WithoutCancel(ctx), silence)
	defer cancel()
	err := storekit.Call(panicked, func() error {
		_, err := etcdserverpb.NewMaintenanceClient(conn).Status(local, &etcdserverpb.StatusRequest{}, grpc.WaitForReady(false))
		return err
	})
	if status.Code(err) != codes.Unavailable {
		return nil
	}
	cause := status.Convert(err).Message() // gRPC keeps only the text.
	if s.answerTime.Load() > 0 {           // These settings have worked, so certificates may just be rotating.
		return &connectionError{cause, false}
	}
	return neverConnected(ctx, cause, s.client.Endpoints(), &s.mismatch)
}

// neverConnected tells wrong settings from an outage, for a client that has not reached etcd yet.
func neverConnected(ctx context.Context, cause string, endpoints []string, m *mismatch) *connectionError {
	switch {
	case strings.Contains(cause, "Error while dialing"), strings.Contains(cause, "expired"): // A clock may not be set yet.
	case strings.Contains(cause, "x509: "), strings.Contains(cause, "remote error: tls: ") && strings.Contains(cause, "certificate"):
		return &connectionError{cause, true}
	default:
		hint, certain := m.find(ctx, endpoints, strings.Contains(cause, "authentication handshake failed"))
		return &connectionError{hint + cause, certain}
	}
	return &connectionError{cause, false}
}

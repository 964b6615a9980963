package etcdstore

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/leader"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// release is the major, minor and patch number of a version of etcd.
type release [3]int

// serverFault is a fault of old releases of etcd.
type serverFault struct {
	effect  string
	fixedIn []release // It has the first fixed release of each series, the oldest first. Later series never had the fault.
}

var (
	// Source: https://github.com/etcd-io/etcd/issues/15247
	earlyExpiry = serverFault{"can end leases early when its leader stalls", []release{{3, 4, 31}, {3, 5, 13}}}

	// Source: https://github.com/etcd-io/etcd/issues/20418
	staleReads = serverFault{"can answer with outdated data after a pause", []release{{3, 4, 42}, {3, 5, 28}, {3, 6, 9}}}
)

// nextFix returns the first release after version that lacks the fault. It reports false if version itself lacks the
// fault, or is no version number.
func (f serverFault) nextFix(version string) (fix release, isAffected bool) {
	var r release
	if _, err := fmt.Sscanf(version, "%d.%d.%d", &r[0], &r[1], &r[2]); err != nil {
		return release{}, false
	}
	for _, fix := range f.fixedIn {
		isOfLaterSeries := slices.Compare(r[:2], fix[:2]) > 0
		if !isOfLaterSeries {
			return fix, slices.Compare(r[:], fix[:]) < 0
		}
	}
	return release{}, false
}

func (f serverFault) affects(version string) bool {
	_, isAffected := f.nextFix(version)
	return isAffected
}

// advice is for a version that f affects. It names a release without either fault, so that one upgrade is enough.
func (f serverFault) advice(version string) string {
	fix, _ := staleReads.nextFix(version)
	return fmt.Sprintf("upgrade to %d.%d.%d or newer, since etcd %s %s", fix[0], fix[1], fix[2], version, f.effect)
}

// refuseOldServer asks one member for its version, until one has passed. A member that hides its version passes.
// Some releases since 3.5.28 show it only to root.
//
// Source: https://github.com/etcd-io/etcd/issues/21663
func (s *Store) refuseOldServer(ctx context.Context) error {
	if s.serverFits.Load() {
		return nil
	}
	member, err := repeat(ctx, s, func(ctx context.Context) (*etcdserverpb.StatusResponse, error) {
		return leader.Seek(ctx, func(ctx context.Context) (*etcdserverpb.StatusResponse, error) { return askStatus(ctx, s.client) })
	})
	switch {
	case err != nil && !hidesVersion(err):
		return s.explain(ctx, &s.locks.read, fmt.Errorf("etcdstore: asking for the server's version: %w", err))
	// Exclusion: such a server can delete a holder's key before its lease has ended.
	case earlyExpiry.affects(member.GetVersion()):
		return fmt.Errorf("%w: a lock could have two holders; %s", guard.ErrUnsupported, earlyExpiry.advice(member.GetVersion()))
	}
	s.serverFits.Store(true)
	return nil
}

// hidesVersion reports whether an error of [askStatus] will last, since the server refuses the request or the client cannot send it.
func hidesVersion(err error) bool {
	answer, isOfGRPC := status.FromError(err)
	isOutage := slices.Contains([]codes.Code{codes.Unavailable, codes.DeadlineExceeded, codes.Canceled}, answer.Code())
	cannotAsk := errors.Is(err, errors.ErrUnsupported) || storekit.IsPanic(err)
	return isOfGRPC && !isOutage || cannotAsk
}

// askStatus asks the next member. It avoids the client's method Status, which opens a connection and logs in each time.
func askStatus(ctx context.Context, c *clientv3.Client) (_ *etcdserverpb.StatusResponse, err error) {
	defer storekit.Recover(panicked, &err)
	if conn := c.ActiveConnection(); conn != nil {
		return etcdserverpb.NewMaintenanceClient(conn).Status(ctx, &etcdserverpb.StatusRequest{})
	}
	if c.Maintenance == nil {
		return nil, errors.ErrUnsupported
	}
	res, err := c.Status(ctx, "") // The client of an embedded etcd has no connection.
	return (*etcdserverpb.StatusResponse)(res), err
}

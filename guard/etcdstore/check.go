package etcdstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/leader"
	"github.com/holdfast-go/holdfast/guard/internal/probe"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

var _ guard.Checker = (*Store)(nil)

// longHistory is the number of revisions, some tens of megabytes, from which a compaction is expected.
const longHistory = 100_000

// Address implements [guard.Checker]. It lists the client's endpoints, and is empty for an embedded etcd.
func (s *Store) Address() string {
	if s.client.ActiveConnection() == nil {
		return ""
	}
	endpoints := s.client.Endpoints()
	for i, e := range endpoints {
		endpoints[i] = withoutUser(e)
	}
	return strings.Join(endpoints, ",")
}

func withoutUser(endpoint string) string {
	if strings.HasPrefix(endpoint, "unix") {
		return endpoint
	}
	return endpoint[strings.LastIndex(endpoint, "@")+1:]
}

// Check implements [guard.Checker]. It skips the settings, which can only cause warnings.
func (s *Store) Check(ctx context.Context) error {
	return probe.Run(ctx, s, probe.Options{Shared: true}).Err()
}

// Diagnose implements [guard.Checker]. It reads the versions and alarms of the nodes that answer, the
// number of members, the state of compaction and the shortest lease, and tries a watch.
func (s *Store) Diagnose(ctx context.Context) guard.Findings {
	found := probe.Run(ctx, s, probe.Options{Shared: true})
	if found.Err() != nil {
		return found
	}
	ctx, cancel := storekit.Limit(ctx)
	defer cancel()
	for _, c := range []struct {
		topic, subject string
		check          func(context.Context) (guard.Finding, error)
	}{
		{"version", "the version", s.checkVersions},
		{"replicas", "the members", s.checkMembers},
		{"persistence", "compaction", s.checkCompaction},
		{"clock", "the shortest lease", s.checkShortestLease},
		{"rights", "watches, without which waiters poll,", s.checkWatch},
	} {
		f, err := repeat(ctx, s, func(ctx context.Context) (guard.Finding, error) { return leader.PassLearners(ctx, c.check) })
		if err != nil {
			f = guard.Finding{Text: c.subject + " could not be checked", Advice: "check with etcdctl: " + err.Error()}
		}
		f.Topic = c.topic
		found = append(found, f)
	}
	return append(found, s.unreachable(ctx)...)
}

// unreachable warns of each endpoint that does not answer. The client passes over those silently.
func (s *Store) unreachable(ctx context.Context) guard.Findings {
	if s.client.ActiveConnection() == nil || len(s.client.Endpoints()) < 2 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	endpoints := s.client.Endpoints()
	found := make(guard.Findings, len(endpoints))
	var all sync.WaitGroup
	for i, e := range endpoints {
		all.Go(func() {
			err := storekit.Call(panicked, func() error {
				_, err := s.client.Status(ctx, e)
				return err
			})
			if err != nil && !errors.Is(err, rpctypes.ErrPermissionDenied) {
				found[i] = guard.Finding{
					Server: withoutUser(e), Topic: "connection", Text: "the endpoint does not answer", Advice: "start this member, or correct its address",
				}
			}
		})
	}
	all.Wait()
	return slices.DeleteFunc(found, func(f guard.Finding) bool { return f.Advice == "" })
}

// statuses asks once for each endpoint. It relies on the client taking turns among them.
func (s *Store) statuses(ctx context.Context) ([]*etcdserverpb.StatusResponse, error) {
	all := make([]*etcdserverpb.StatusResponse, max(1, len(s.client.Endpoints())))
	for i := range all {
		var err error
		all[i], err = repeat(ctx, s, func(ctx context.Context) (*etcdserverpb.StatusResponse, error) { return askStatus(ctx, s.client) })
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

func (s *Store) checkVersions(ctx context.Context) (guard.Finding, error) {
	nodes, err := s.statuses(ctx)
	if err != nil {
		return guard.Finding{}, err
	}
	var versions, advice []string
	for _, node := range nodes {
		versions = append(versions, node.GetVersion())
		for _, fault := range []serverFault{earlyExpiry, staleReads} {
			if fault.affects(node.GetVersion()) {
				advice = append(advice, fault.advice(node.GetVersion()))
				break
			}
		}
		for _, alarm := range node.GetErrors() {
			advice = append(advice, "resolve "+alarm)
		}
	}
	return guard.Finding{Text: "etcd " + distinct(versions), Advice: distinct(advice)}, nil
}

func distinct(texts []string) string {
	slices.Sort(texts)
	return strings.Join(slices.Compact(texts), "; ")
}

func (s *Store) checkMembers(ctx context.Context) (f guard.Finding, err error) {
	if s.client.Cluster == nil {
		return f, errors.ErrUnsupported
	}
	list, err := s.client.MemberList(ctx)
	if err != nil {
		return f, err
	}
	voters := len(slices.DeleteFunc(list.Members, (*etcdserverpb.Member).GetIsLearner))
	f.Text = fmt.Sprint("voting members: ", voters)
	if voters < 3 {
		f.Advice = "run three or five members, so that locks survive the loss of one"
	}
	return f, nil
}

func (s *Store) checkCompaction(ctx context.Context) (f guard.Finding, err error) {
	res, err := s.client.Get(ctx, epochKey, clientv3.WithRev(1))
	if errors.Is(err, rpctypes.ErrCompacted) {
		return guard.Finding{Text: "the history has been compacted"}, nil
	}
	if err != nil {
		return f, err
	}
	f.Text = fmt.Sprintf("the history of %d revisions has never been compacted", res.Header.GetRevision())
	if res.Header.GetRevision() >= longHistory {
		f.Advice = "start etcd with --auto-compaction-retention=1h, or it will fill up"
	}
	return f, nil
}

func (s *Store) checkShortestLease(ctx context.Context) (f guard.Finding, err error) {
	granted, err := s.client.Grant(ctx, 1) // It has no key and runs out by itself.
	if err != nil {
		return f, err
	}
	f.Text = fmt.Sprintf("the shortest lease lasts %ds", granted.TTL)
	if granted.TTL > waiterSeconds {
		f.Advice = "a dead holder or waiter blocks its name for that long; lower --election-timeout if that is too slow"
	}
	return f, nil
}

func (s *Store) checkWatch(ctx context.Context) (guard.Finding, error) {
	return guard.Finding{Text: "waiters can watch a lock"}, s.watches.await(ctx, s.client, namesPrefix, anyResponse, clientv3.WithCreatedNotify())
}

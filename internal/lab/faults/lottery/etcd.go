package lottery

import (
	"context"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/internal/lab/faults/tb"
	"github.com/holdfast-go/holdfast/internal/testenv/etcd"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// etcdServer serves all plays of a process, one after the other.
type etcdServer struct {
	*proc.Server

	admin *clientv3.Client
}

func startEtcd(t *testing.T) *etcdServer {
	s := &etcdServer{Server: proc.Use(t, etcd.Spec())}
	var err error
	if s.admin, err = connectEtcd(s.Addr()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.admin.Close() })
	return s
}

func connectEtcd(address string) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{
		Endpoints: []string{"http://" + address}, DialKeepAliveTime: 2 * time.Second, DialKeepAliveTimeout: 2 * time.Second, Logger: zap.NewNop(),
	})
}

// Restart returns once the administrator's client has reached the new process.
func (s *etcdServer) Restart() error {
	if err := s.Server.Restart(); err != nil {
		return err
	}
	for limit := time.Now().Add(recovers); ; time.Sleep(5 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		_, err := s.admin.Get(ctx, "holdfast/")
		cancel()
		if err == nil || time.Now().After(limit) {
			return err
		}
	}
}

// begin deletes what the last play has left.
func (s *etcdServer) begin(t *tb.T, _ *Play) ground {
	ctx, cancel := context.WithTimeout(context.Background(), recovers)
	defer cancel()
	if _, err := s.admin.Delete(ctx, "holdfast/", clientv3.WithPrefix()); err != nil {
		t.Fatal(err)
	}
	return &etcdGround{s, remote{tb: t, faults: faultsOf(s)}}
}

// etcdGround is what a play has of the server.
type etcdGround struct {
	*etcdServer
	remote
}

func (e *etcdGround) open(int, Settings) (guard.Store, func(context.Context), error) {
	client, err := connectEtcd(e.link(e.Addr()))
	if err != nil {
		return nil, nil, err
	}
	e.tb.Cleanup(func() { _ = client.Close() })
	return e.opened(etcdstore.New(client))
}

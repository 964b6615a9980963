package lottery

import (
	"context"
	"net"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/internal/etcdbin"
	"github.com/holdfast-go/holdfast/internal/lab/faults/tb"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// etcdServer serves all plays of a process, one after the other.
type etcdServer struct {
	address string
	dir     string
	admin   *clientv3.Client
	end     func() // kills the process
	process *os.Process
}

func startEtcd(t *testing.T) *etcdServer {
	root, err := proc.Dir()
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &etcdServer{address: l.Addr().String()}
	_ = l.Close()
	if s.dir, err = os.MkdirTemp(root, "etcd-"); err != nil { //nolint:usetesting // it ends with the process, however that ends
		t.Fatal(err)
	}
	if s.admin, err = connectEtcd(s.address); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.admin.Close() })
	if err := s.start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.end() })
	return s
}

func connectEtcd(address string) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{
		Endpoints: []string{"http://" + address}, DialKeepAliveTime: 2 * time.Second, DialKeepAliveTimeout: 2 * time.Second, Logger: zap.NewNop(),
	})
}

// start returns once the server answers.
func (s *etcdServer) start() error {
	binary, err := etcdbin.Path()
	if err != nil {
		return err
	}
	const peer = "unix://peer:0"
	url := "http://" + s.address
	cmd := exec.Command(binary, "--data-dir", "data", "--listen-client-urls", url, "--advertise-client-urls", url,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer)
	cmd.Dir, cmd.SysProcAttr = s.dir, &syscall.SysProcAttr{Setpgid: true} // a Ctrl-C is for the plays
	if err := cmd.Start(); err != nil {
		return err
	}
	done, err := proc.Reap(cmd.Process)
	if err != nil {
		return err
	}
	s.process = cmd.Process
	s.end = func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		done()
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
	return &etcd{s, remote{tb: t, daemon: s}}
}

func (s *etcdServer) Restart() error {
	s.end()
	return s.start()
}

func (s *etcdServer) Freeze() error { return s.process.Signal(syscall.SIGSTOP) }
func (s *etcdServer) Thaw() error   { return s.process.Signal(syscall.SIGCONT) }

// etcd is what a play has of the server.
type etcd struct {
	*etcdServer
	remote
}

func (e *etcd) open(int, Settings) (guard.Store, func(context.Context), error) {
	client, err := connectEtcd(e.link(e.address))
	if err != nil {
		return nil, nil, err
	}
	e.tb.Cleanup(func() { _ = client.Close() })
	return e.opened(etcdstore.New(client))
}

// Package kubeserver runs a real kube-apiserver with an etcd of its own, for tests, the fault suite
// and benchmarks. Both listen only on this machine, and end with the process that started them.
package kubeserver

import (
	"cmp"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/internal/etcdbin"
	"github.com/holdfast-go/holdfast/internal/kubeclient"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

const startLimit = 3 * time.Minute

// ErrNotInstalled reports that the program is missing.
var ErrNotInstalled = errors.New("kubeserver: kube-apiserver is missing; run .ci/setup kube-apiserver")

// Server is an API server with RBAC and the namespace "default". Its methods may be called concurrently.
type Server struct {
	Addr, URL string       // 127.0.0.1:port, without and with https://
	Token     string       // of an administrator
	CAFile    string       // The certificate is valid for any port of 127.0.0.1, and so behind a TCP proxy.
	Admin     *http.Client // It sends Token.

	binary, dir string
	roots       *x509.CertPool
	claim       net.Listener

	mu        sync.Mutex
	etcd, api *process
}

// Start returns a server that is ready, which takes some seconds. The working directory must be
// inside the repository.
func Start() (*Server, error) {
	cache := cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(os.Getenv("HOME"), ".cache"))
	s := &Server{Token: rand.Text(), binary: filepath.Join(cache, "holdfast/kube-apiserver/bin/kube-apiserver")}
	if _, err := os.Stat(s.binary); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotInstalled, err)
	}
	root, err := proc.Dir()
	if err != nil {
		return nil, err
	}
	if s.dir, err = os.MkdirTemp(root, "kube-"); err != nil {
		return nil, err
	}
	for _, step := range []func() error{s.claimPort, s.writeCredentials, s.startEtcd, s.Restart} {
		if err := step(); err != nil {
			s.Stop()
			return nil, err
		}
	}
	return s, nil
}

// Client returns a client with connections of its own that sends token.
func (s *Server) Client(token string) *http.Client {
	return kubeclient.New(&tls.Config{RootCAs: s.roots, MinVersion: tls.VersionTLS12}, func() (string, error) { return token, nil })
}

func (s *Server) etcdURL() string { return "unix://" + filepath.Join(s.dir, "etcd.sock") }

func (s *Server) startEtcd() error {
	binary, err := etcdbin.Path()
	if err != nil {
		return err
	}
	s.etcd, err = launch(s.dir, binary, "--data-dir=data", "--unsafe-no-fsync", "--log-level=error",
		"--listen-client-urls="+s.etcdURL(), "--advertise-client-urls="+s.etcdURL(), "--listen-peer-urls=http://127.0.0.1:0")
	if err != nil {
		return err
	}
	return s.etcd.await(func() error {
		_, err := os.Stat(filepath.Join(s.dir, "etcd.sock"))
		return err
	})
}

// Restart kills the API server if it is running, and returns when a new one is ready on the same port.
func (s *Server) Restart() (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.api.kill()
	_, port, _ := net.SplitHostPort(s.Addr)
	s.api, err = launch(s.dir, s.binary, "--etcd-servers="+s.etcdURL(),
		"--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--secure-port="+port,
		"--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.0.0.0/24",
		"--tls-cert-file=ca.crt", "--tls-private-key-file=key.pem", "--token-auth-file=tokens.csv", "--authorization-mode=RBAC",
		"--service-account-issuer="+s.URL, "--service-account-key-file=key.pem", "--service-account-signing-key-file=key.pem")
	if err != nil {
		return err
	}
	return s.api.await(func() error {
		return errors.Join(s.Do(http.MethodGet, "/readyz", nil, nil), s.Do(http.MethodGet, "/api/v1/namespaces/default", nil, nil))
	})
}

// Kill ends the API server as a crash would. Its etcd keeps running.
func (s *Server) Kill() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.api.kill()
}

// Freeze suspends the API server, which leaves its connections open.
func (s *Server) Freeze() error { return s.setFrozen(true) }

// Thaw undoes Freeze.
func (s *Server) Thaw() error { return s.setFrozen(false) }

func (s *Server) setFrozen(frozen bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.api == nil {
		return os.ErrProcessDone
	}
	return s.api.setFrozen(frozen)
}

// Stop ends both processes and removes their data.
func (s *Server) Stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.api.kill()
	s.etcd.kill()
	if s.claim != nil {
		_ = s.claim.Close()
	}
	_ = os.RemoveAll(s.dir)
}

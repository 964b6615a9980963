// Package kubeserver runs a real kube-apiserver with an etcd of its own, for tests, the fault suite
// and benchmarks. Both listen only on this machine, and end with the process that started them.
package kubeserver

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/holdfast-go/holdfast/internal/kubeclient"
	"github.com/holdfast-go/holdfast/internal/testenv/etcd"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// Server is an API server with RBAC and the namespace "default". Its methods may be called concurrently.
type Server struct {
	*proc.Server // This is the API server. Its etcd keeps running when it is killed or frozen.

	URL    string       // https://127.0.0.1:port
	Token  string       // of an administrator
	CAFile string       // The certificate is valid for any port of 127.0.0.1, and so behind a TCP proxy.
	Admin  *http.Client // It sends Token.

	roots *x509.CertPool
	etcd  *proc.Server
}

// Start returns a server that is ready, which takes some seconds. The working directory must be
// inside the repository. The caller closes the server.
func Start() (*Server, error) {
	program := proc.Cached("kube-apiserver", "kube-apiserver")
	_, err := program() // Without it, building etcd would be in vain.
	if err != nil {
		return nil, err
	}
	s := &Server{Token: rand.Text()}
	if s.etcd, err = proc.Start(etcd.Spec("--unsafe-no-fsync")); err != nil {
		return nil, err
	}
	s.Server, err = proc.Start(proc.Spec{
		Program: program, Setup: s.setup, Args: s.args, Probe: s.probe,
		Env: func(string) []string { return []string{"GOGC=200"} }, // The server must not inherit the settings of a real cluster.
	})
	if err != nil {
		s.etcd.Close()
		return nil, err
	}
	return s, nil
}

// Use starts a server for the rest of the test. See [proc.Check] for what happens if it is missing.
func Use(t testing.TB) *Server {
	t.Helper()
	s, err := Start()
	proc.Check(t, err)
	t.Cleanup(s.Close)
	return s
}

// Client returns a client with connections of its own that sends token.
func (s *Server) Client(token string) *http.Client {
	return kubeclient.New(&tls.Config{RootCAs: s.roots, MinVersion: tls.VersionTLS12}, func() (string, error) { return token, nil })
}

// Close ends both processes and removes their data.
func (s *Server) Close() {
	s.Server.Close()
	s.etcd.Close()
}

func (s *Server) setup(api *proc.Server) error {
	s.URL = "https://" + api.Addr()
	return s.writeCredentials(api.Dir)
}

func (s *Server) args(_ string, port int) []string {
	return []string{
		"--etcd-servers=" + etcd.URL(s.etcd.Port),
		"--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", fmt.Sprint("--secure-port=", port),
		"--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.0.0.0/24",
		"--tls-cert-file=ca.crt", "--tls-private-key-file=key.pem", "--token-auth-file=tokens.csv", "--authorization-mode=RBAC",
		"--service-account-issuer=" + s.URL, "--service-account-key-file=key.pem", "--service-account-signing-key-file=key.pem",
	}
}

func (s *Server) probe() error {
	return errors.Join(s.Do(http.MethodGet, "/readyz", nil, nil), s.Do(http.MethodGet, "/api/v1/namespaces/default", nil, nil))
}

package redistest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// StartTLS is [Start] for a server that accepts only TLS. [Server.Options] trusts its certificate.
func StartTLS(t testing.TB, args ...string) *Server {
	t.Helper()
	return startAll(t, 1, withTLS(t).with(args...))[0]
}

// withTLS returns the setup of servers that share a new certificate, and also use TLS among themselves.
func withTLS(t testing.TB) setup {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	proc.Check(t, err)
	template := &x509.Certificate{NotAfter: time.Now().Add(24 * time.Hour), IPAddresses: []net.IP{{127, 0, 0, 1}}}
	template.Subject.CommonName = "redistest"
	certificateDER, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	proc.Check(t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	proc.Check(t, err)

	pair := slices.Concat(
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificateDER}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}),
	)
	file := filepath.Join(t.TempDir(), "pair.pem")
	proc.Check(t, os.WriteFile(file, pair, 0o600))

	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1", MinVersion: tls.VersionTLS12}
	config.RootCAs.AppendCertsFromPEM(pair)
	return setup{tls: config, args: []string{
		"--tls-cert-file", file, "--tls-key-file", file, "--tls-ca-cert-file", file, "--tls-auth-clients", "no", "--tls-replication", "yes",
	}}
}

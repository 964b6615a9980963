package kubeserver

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"time"
)

// These ports lie above those of redistest and below the ephemeral range.
const firstPort, portPairs = 32000, 350

// claimPort listens on the port beside the server's, so that no other Server takes it during a restart.
func (s *Server) claimPort() error {
	for _, pair := range mathrand.Perm(portPairs) {
		claim, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", firstPort+2*pair))
		if err != nil {
			continue
		}
		addr := fmt.Sprint("127.0.0.1:", firstPort+2*pair+1)
		if trial, err := net.Listen("tcp", addr); err == nil {
			s.claim, s.Addr, s.URL = claim, addr, "https://"+addr
			return trial.Close()
		}
		_ = claim.Close()
	}
	return errors.New("kubeserver: no port is free")
}

// writeCredentials uses one key for TLS and for the tokens of service accounts.
func (s *Server) writeCredentials() error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "kubeserver"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().AddDate(0, 0, -1), NotAfter: time.Now().AddDate(1, 0, 0), IsCA: true, BasicConstraintsValid: true,
	}
	certificate, certificateErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	private, keyErr := x509.MarshalECPrivateKey(key)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	s.CAFile, s.roots = filepath.Join(s.dir, "ca.crt"), x509.NewCertPool()
	s.roots.AppendCertsFromPEM(ca)
	s.Admin = s.Client(s.Token)
	return errors.Join(certificateErr, keyErr,
		os.WriteFile(s.CAFile, ca, 0o600),
		os.WriteFile(filepath.Join(s.dir, "key.pem"), pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: private}), 0o600),
		os.WriteFile(filepath.Join(s.dir, "tokens.csv"), []byte(s.Token+",admin,1,system:masters\n"), 0o600))
}

package stores

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
)

// addCertificates adds the content of the files to the TLS settings of a driver.
func addCertificates(to, from *tls.Config) {
	if to == nil || from == nil {
		return
	}
	to.RootCAs = cmp.Or(from.RootCAs, to.RootCAs)
	if from.Certificates != nil {
		to.Certificates, to.GetClientCertificate = from.Certificates, nil
	}
}

// forNode returns the settings for a server that a Sentinel or a Cluster has named. Its certificate may
// be for that name, or be the one for the URL's host that all servers share.
func forNode(c *tls.Config, address string) *tls.Config {
	if c == nil || c.InsecureSkipVerify {
		return c
	}
	host, _, _ := net.SplitHostPort(address)
	host = cmp.Or(host, c.ServerName) // A node that does not know its own address announces none.
	if c = accepting(c, c.ServerName, host); net.ParseIP(host) == nil {
		c.ServerName = host
	}
	return c
}

// accepting returns a copy of c that accepts a certificate from its CAs for any of the names, whereas
// package tls verifies exactly one. The empty name matches every certificate.
func accepting(c *tls.Config, names ...string) *tls.Config {
	c = c.Clone()
	c.InsecureSkipVerify = true //nolint:gosec // VerifyConnection does it instead.
	c.VerifyConnection = func(s tls.ConnectionState) (err error) {
		for _, name := range names {
			if err = verify(s.PeerCertificates, c.RootCAs, name); err == nil {
				return nil
			}
		}
		return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: err}
	}
	return c
}

// verify checks the chain that a server has presented. Nil roots stand for those of the system.
func verify(chain []*x509.Certificate, roots *x509.CertPool, name string) error {
	options := x509.VerifyOptions{Roots: roots, DNSName: name, Intermediates: x509.NewCertPool()}
	for _, certificate := range chain[1:] {
		options.Intermediates.AddCert(certificate)
	}
	_, err := chain[0].Verify(options)
	return err
}

// hasUnknownCA reports whether a handshake has failed on a certificate that no CA of the system has signed. The error
// does not say so if the certificate also names another host or none, as a self-signed one often does.
func hasUnknownCA(err error) bool {
	rejected, ok := errors.AsType[*tls.CertificateVerificationError](err)
	return ok && errors.As(verify(rejected.UnverifiedCertificates, nil, ""), new(x509.UnknownAuthorityError))
}

package stores

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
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
		options := x509.VerifyOptions{Roots: c.RootCAs, Intermediates: x509.NewCertPool()}
		for _, certificate := range s.PeerCertificates[1:] {
			options.Intermediates.AddCert(certificate)
		}
		for _, options.DNSName = range names {
			if _, err = s.PeerCertificates[0].Verify(options); err == nil {
				return nil
			}
		}
		return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: err}
	}
	return c
}

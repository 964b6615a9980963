package stores

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/holdfast-go/holdfast/internal/command/cli"
)

// Files are the paths of passwords and certificates.
type Files struct{ Password, SentinelPassword, CA, Cert, Key string }

type fileFlag struct {
	name string
	path *string
}

func (f *Files) flags() []fileFlag {
	return []fileFlag{
		{"password-file", &f.Password}, {"sentinel-password-file", &f.SentinelPassword},
		{"cacert", &f.CA}, {"cert", &f.Cert}, {"key", &f.Key},
	}
}

// secrets is the content of Files.
type secrets struct {
	password, sentinelPassword string
	roots                      *x509.CertPool
	certificates               []tls.Certificate
}

func (f *Files) read() (s secrets, err error) {
	lines := map[string][]string{} // by path, since a pipe can be read only once
	for _, file := range f.flags() {
		if path := *file.path; path != "" && lines[path] == nil {
			if lines[path], err = readLines(path); err != nil {
				return s, fmt.Errorf("--%s: %w", file.name, err)
			}
		}
		if strings.HasSuffix(file.name, "password-file") && len(lines[*file.path]) > 1 {
			return s, fmt.Errorf("--%s: the file has several lines; want only the password", file.name)
		}
	}
	text := func(path string) string { return strings.Join(lines[path], "\n") }
	s.password, s.sentinelPassword = text(f.Password), text(f.SentinelPassword)
	if f.CA != "" {
		if s.roots = x509.NewCertPool(); !s.roots.AppendCertsFromPEM([]byte(text(f.CA))) {
			return s, errors.New("--cacert: the file has no certificate in PEM format")
		}
	}
	switch key := text(cmp.Or(f.Key, f.Cert)); {
	case f.Cert == "" && f.Key != "":
		return s, errors.New("--key needs --cert")
	case strings.Contains(key, "ENCRYPTED"):
		return s, errors.New("--key: the key is encrypted; decrypt it with openssl pkey")
	case f.Cert != "":
		pair, err := tls.X509KeyPair([]byte(text(f.Cert)), []byte(key))
		if err != nil {
			return s, fmt.Errorf("--cert and --key: %w", err)
		}
		s.certificates = []tls.Certificate{pair}
	}
	return s, nil
}

// readLines leaves the path out of its errors, since it may be the password itself.
func readLines(path string) ([]string, error) {
	const maxSize = 4 << 20 // A system's whole CA bundle is a twentieth of this.
	file, err := os.Open(path)
	if err != nil {
		return nil, errors.Unwrap(err)
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, maxSize+1))
	if err != nil {
		return nil, errors.Unwrap(err)
	}
	if len(data) > maxSize {
		return nil, errors.New("the file is larger than 4 MiB")
	}
	return cleanLines(data)
}

// cleanLines returns the lines that are not empty, cleaned.
func cleanLines(data []byte) (lines []string, err error) {
	data, _, err = transform.Bytes(unicode.BOMOverride(transform.Nop), data) // Windows PowerShell writes UTF-16.
	if err != nil {
		return nil, err
	}
	text := strings.ReplaceAll(string(data), "-----\n\x00", "-----\n") // MySQL ends its PEM files in this way.
	if strings.Contains(text, "\x00") {
		return nil, errors.New("the file is not text; want UTF-8, and PEM for a certificate or key")
	}
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\r' || r == '\n' }) {
		if line = cli.Clean(line); line != "" {
			lines = append(lines, line)
		}
	}
	if len(lines) == 0 {
		return nil, errors.New("the file is empty")
	}
	return lines, nil
}

func (s secrets) addTo(a *Address) error {
	secure, certificates := slices.Contains(a.driver.tlsSchemes, a.scheme), s.roots != nil || s.certificates != nil
	if certificates && !secure && a.driver.tlsSchemes != nil {
		return fmt.Errorf("--cacert and --cert need TLS: use the scheme %s", a.driver.tlsSchemes[0])
	}
	if secure || certificates {
		a.TLS = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: s.roots, Certificates: s.certificates}
	}
	// In a Sentinel URL the password before "@" is that of the Sentinels, and the parameter is that of Redis.
	sentinel, beforeAt := a.Query.Has("master_name"), s.password
	if sentinel {
		beforeAt = s.sentinelPassword
	}
	switch {
	case !sentinel && s.sentinelPassword != "":
		return errors.New("--sentinel-password-file needs a URL with ?master_name=NAME")
	case beforeAt != "" && a.Password != "", s.password != "" && a.Query.Has("password"):
		return errors.New("a password is both in the URL and in a file; remove one")
	case sentinel && s.password != "":
		a.Query.Set("password", s.password)
	}
	a.Password = cmp.Or(a.Password, beforeAt)
	return nil
}

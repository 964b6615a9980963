package pgstore_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"database/sql"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/retry"
)

// serveTLS gives the server a new self-signed certificate, and returns a file with a copy for clients.
func serveTLS(t *testing.T, db *sql.DB, c *x509.Certificate) string {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	c.Subject, c.NotAfter = pkix.Name{CommonName: "localhost"}, time.Now().Add(24*time.Hour)
	public, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	require.NoError(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: public})
	root := filepath.Join(t.TempDir(), "root.crt")
	require.NoError(t, os.WriteFile(root, certificate, 0o600))

	// The server writes the file itself, since it may run as another user and must own its key.
	file := rand.Text()
	execute(t, db, fmt.Sprintf(`COPY (SELECT string_to_table('%s%s', E'\n')) TO PROGRAM 'umask 077; cat > %s'`,
		certificate, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), file))
	for setting, value := range map[string]string{"ssl": "on", "ssl_cert_file": file, "ssl_key_file": file} {
		execute(t, db, fmt.Sprintf("ALTER SYSTEM SET %s = '%s'", setting, value))
	}
	execute(t, db, "SELECT pg_reload_conf()")
	awaitRow(t, db, "SELECT 1 WHERE current_setting('ssl_cert_file') = '"+file+"'")
	return root
}

func TestCertificates(t *testing.T) {
	t.Parallel()
	dsn := start(t)
	db, loopback := open(t, dsn), []net.IP{net.IPv4(127, 0, 0, 1)}
	trusting := strings.Replace(dsn, "disable", "verify-full", 1) + "&application_name=tls&sslrootcert="
	fails := func(dsn, cause string, permanent bool) {
		t.Helper()
		for _, driver := range drivers {
			_, err := newStore(t, driver, dsn).Acquire(t.Context(), request("x"))
			require.ErrorIs(t, err, guard.ErrUnavailable)
			require.ErrorContains(t, err, cause)
			assert.Equal(t, permanent, retry.IsPermanent(err), "%s: %v", driver, err)
		}
	}
	other := trusting + serveTLS(t, db, &x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 2)}})
	fails(other, "certificate is valid for", true)
	fails(trusting+serveTLS(t, db, &x509.Certificate{DNSNames: []string{"db.test"}}), "IP SANs", true)
	fails(trusting+serveTLS(t, db, &x509.Certificate{IPAddresses: loopback, NotBefore: time.Now().Add(time.Hour)}), "not yet valid", false)
	serveTLS(t, db, &x509.Certificate{IPAddresses: loopback})
	fails(other, "unknown authority", true)

	// pgx tries with TLS, which is rejected for good, and then without, which may succeed later.
	execute(t, db, `CREATE ROLE crowded LOGIN CONNECTION LIMIT 0;
		DO $$ BEGIN EXECUTE format('COPY (VALUES (%L), (%L)) TO %L',
			'hostssl all crowded all reject', 'host all all all trust', current_setting('hba_file')); END $$`)
	byName := strings.Replace(trusting, "127.0.0.1", "localhost", 1) + serveTLS(t, db, &x509.Certificate{})
	_, err := newStore(t, "pgx", strings.Replace(dsn, "disable", "prefer", 1)+"&user=crowded").Acquire(t.Context(), request("x"))
	require.ErrorContains(t, err, "too many connections")
	assert.False(t, retry.IsPermanent(err), "%v", err)

	// Only lib/pq is asked: pgx would also report a refused connection to ::1, which is not permanent.
	_, err = newStore(t, "postgres", byName).Acquire(t.Context(), request("x"))
	require.ErrorContains(t, err, "Common Name")
	assert.True(t, retry.IsPermanent(err), "%v", err)

	for _, driver := range drivers {
		t.Run("a rotation is an outage with "+driver, func(t *testing.T) {
			root := serveTLS(t, db, &x509.Certificate{IPAddresses: loopback})
			s := newStore(t, driver, trusting+root)
			granted(t, s, request(driver))
			next := serveTLS(t, db, &x509.Certificate{IPAddresses: loopback})
			execute(t, db, "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE application_name = 'tls'")
			_, err := s.Acquire(t.Context(), request("x"))
			require.ErrorContains(t, err, "unknown authority")
			assert.False(t, retry.IsPermanent(err), "Lead would return: %v", err)
			require.NoError(t, os.Rename(next, root))
			granted(t, s, request(driver+"/rotated"))
		})
	}
}

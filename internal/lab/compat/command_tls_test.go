package compat_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// authority is a CA, whose certificate is in file.
type authority struct {
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
	file        string
}

func newAuthority(t *testing.T) (a authority) {
	a.certificate = &x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	a.certificate.Subject.CommonName = rand.Text()
	var err error
	a.key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	a.file = fileWith(t, a.sign(t, a.certificate, a.key))
	return a
}

func (a authority) sign(t *testing.T, c *x509.Certificate, key *ecdsa.PrivateKey) string {
	c.NotBefore, c.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	der, err := x509.CreateCertificate(rand.Reader, c, a.certificate, key.Public(), a.key)
	require.NoError(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

// issue returns a file with a certificate for one host, and its key.
func (a authority) issue(t *testing.T, host string) string {
	c := &x509.Certificate{DNSNames: []string{host}}
	if ip := net.ParseIP(host); ip != nil {
		c = &x509.Certificate{IPAddresses: []net.IP{ip}}
	}
	c.Subject.CommonName = "server"
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	der, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	return fileWith(t, a.sign(t, c, key)+string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})))
}

// redis starts a server or Sentinel that speaks only TLS, with a certificate for host.
func (a authority) redis(t *testing.T, host, settings string) *proc.Server {
	pair := a.issue(t, host)
	args, ready := []string{"redis.conf"}, "Ready to accept connections"
	if strings.HasPrefix(settings, "sentinel") {
		args, ready = append(args, "--sentinel"), "Sentinel ID is"
	}
	return proc.Use(t, proc.Spec{
		Program: proc.Find("redis-server", "run .ci/setup"), Ready: ready, Bus: true,
		Args: func(string, int) []string { return args },
		Setup: func(s *proc.Server) error {
			return os.WriteFile(filepath.Join(s.Dir, "redis.conf"), fmt.Appendf(nil,
				"bind 127.0.0.1\nport 0\ntls-port %d\ntls-cert-file %s\ntls-key-file %[2]s\ntls-ca-cert-file %s\ntls-auth-clients no\n%s\n",
				s.Port, pair, a.file, settings), 0o600)
		},
	})
}

// The URL names localhost, and the server that has the locks is announced as 127.0.0.1.
func TestCommandVerifiesEachRedisNodeByItsOwnNameOrThatOfTheURL(t *testing.T) {
	env := newOperator(t).env
	ca := newAuthority(t)
	const clustered = "cluster-enabled yes\ntls-cluster yes"
	for host, says := range map[string]string{"127.0.0.1": "", "localhost": "", "other.invalid": "x509"} {
		t.Run(host, func(t *testing.T) {
			t.Parallel()
			primary := ca.redis(t, host, "")
			sentinel := ca.redis(t, "localhost", fmt.Sprintf("sentinel monitor main 127.0.0.1 %d 1", primary.Port))
			seed, owner := ca.redis(t, "localhost", clustered), ca.redis(t, host, clustered)
			admin := func(s *proc.Server) *redis.Client {
				c := redis.NewClient(&redis.Options{Addr: s.Addr(), TLSConfig: &tls.Config{InsecureSkipVerify: true}})
				t.Cleanup(func() { c.Close() })
				return c
			}
			require.NoError(t, admin(owner).Do(t.Context(), "CLUSTER", "ADDSLOTSRANGE", 0, 16383).Err())
			require.NoError(t, admin(seed).ClusterMeet(t.Context(), "127.0.0.1", fmt.Sprint(owner.Port)).Err())
			for _, c := range []*redis.Client{admin(seed), admin(owner)} {
				poll(t, "the Cluster", func() bool { return strings.Contains(c.ClusterInfo(t.Context()).Val(), "cluster_state:ok") })
			}
			for _, url := range []string{
				fmt.Sprintf("localhost:%d?master_name=main", sentinel.Port),
				fmt.Sprintf("localhost:%d", seed.Port),
				fmt.Sprintf("localhost:%d?addr=localhost:%[1]d", seed.Port),
			} {
				o := operator{t, env}.with("HOLDFAST_STORE=rediss://"+url, "CA="+ca.file, "FOREIGN="+newAuthority(t).file)
				out, code := o.try("holdfast run -w 5 --cacert $CA a -- true")
				assert.Equal(t, says == "", code == 0, "%s: %s", url, out)
				assert.Contains(t, out, says, url)
				out, code = o.try("holdfast show --cacert $FOREIGN a")
				assert.Equal(t, 69, code, url)
				assert.Contains(t, out, "unknown authority", url)
			}
		})
	}
}

func TestCommandTakesTheURLsOfPsql(t *testing.T) {
	o := newOperator(t)
	s := proc.Use(t, postgres.Spec(postgres.NoSync, "unix_socket_directories=."))
	data := filepath.Join(s.Dir, "data")
	o = o.with("A="+s.Addr(), fmt.Sprint("P=", s.Port), "D="+data, "SOCKET="+strings.ReplaceAll(data, "/", "%2F"), "CA="+newAuthority(t).file,
		"PGSERVICEFILE="+fileWith(t, fmt.Sprintf("[locks]\nhost=127.0.0.1\nport=%d\nuser=postgres\ndbname=postgres\nkeepalives=1\n", s.Port)))
	o.succeeds("holdfast schema --apply --store postgres://postgres@$A/postgres")
	for _, url := range []string{
		"postgres@$SOCKET:$P/postgres", "postgres@127.0.0.1,127.0.0.1/postgres?port=$P", "postgres@localhost:$P/postgres?host=$D",
		"postgres@:$P/postgres?host=$D&client_encoding=auto", "postgres@$A/other?dbname=postgres", "?service=locks", "postgres@$A/postgres?keepalives=1&keepalives_idle=30&gssencmode=disable",
	} {
		o.succeeds(`psql -Xc 'SELECT 1' "postgresql://` + url + `" && holdfast run --store "postgresql://` + url + `" a -- true`)
	}
	assert.Contains(t, o.succeeds("PGDATABASE=other holdfast ls --store postgres://?service=locks"), "PGDATABASE may apply")
	out, _ := o.try("holdfast ls --store postgres://postgres@$A/postgres?ssl=true")
	assert.Contains(t, out, "server refused TLS")

	t.Run("no certificate leads to plain text in silence", func(t *testing.T) {
		o := operator{t, o.env}
		assert.Empty(t, o.succeeds("holdfast ls --store postgres://postgres@$A/postgres"))
		assert.Contains(t, o.succeeds("HOLDFAST_CACERT=$CA holdfast ls --store postgres://postgres@$A/postgres"), "HOLDFAST_CACERT is ignored")
		assert.Contains(t, o.succeeds("PGSSLROOTCERT=$CA holdfast ls --store postgres://postgres@$A/postgres"), "without TLS")
		assert.Contains(t, o.succeeds("holdfast ls --cacert $CA --store postgres://postgres@$SOCKET:$P/postgres"), "without TLS")
		assert.Contains(t, o.succeeds("PGREQUIRESSL=1 holdfast ls --store postgres://postgres@$A/postgres"), "PGREQUIRESSL is ignored")
		assert.Contains(t, o.succeeds("HOLDFAST_CACERT= HOLDFAST_STORE=postgres://postgres@$A/postgres holdfast ls"), "HOLDFAST_CACERT is ignored")
		out, _ := o.try("HOLDFAST_CACERT=$CA HOLDFAST_STORE=postgres://postgres@$A/postgres holdfast ls")
		assert.Contains(t, out, "server refused TLS")
	})
	t.Run("HOLDFAST_SCHEMA is --schema", func(t *testing.T) {
		o := operator{t, o.env}.with("HOLDFAST_STORE=postgres://postgres@"+s.Addr()+"/postgres", "HOLDFAST_SCHEMA=tenant")
		o.succeeds("holdfast schema --apply")
		out := o.succeeds("holdfast run a -- sh -c 'holdfast show a --schema tenant; holdfast show a --schema public'")
		assert.Regexp(t, `(?s)^a is held.*a is free`, out)
	})
}

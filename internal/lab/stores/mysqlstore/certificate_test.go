package mysqlstore_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// foreignCertificate returns the parameter for a client certificate that no server trusts.
func foreignCertificate(t *testing.T, version uint16) string {
	t.Helper()
	return foreignCertificateIf(t, version, func() bool { return true })
}

// foreignCertificateIf is like foreignCertificate, but a login has no certificate unless presents returns true.
func foreignCertificateIf(t *testing.T, version uint16, presents func() bool) string {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	name := rand.Text()
	require.NoError(t, mysql.RegisterTLSConfig(name, &tls.Config{
		InsecureSkipVerify: true, MaxVersion: version,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			if !presents() {
				return new(tls.Certificate), nil
			}
			return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}, nil
		},
	}))
	return "?tls=" + name
}

// MariaDB 10 generates no certificate, so this runs on MySQL alone.
func TestARejectedClientCertificateFailsTheFirstCall(t *testing.T) {
	t.Parallel()
	server, err := servers[mysqlserver.MySQL]()
	proc.Check(t, err)
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		err := refusal(t, open(t, server.DSN()+foreignCertificate(t, version)))
		require.ErrorContains(t, err, "certificate")
		assert.True(t, permanent(err), err)
	}

	// The store does not know the address of a connector, and can only name the possible cause.
	s, err := mysqlstore.OpenConnector(connector(t, server.DSN()+foreignCertificate(t, tls.VersionTLS13)))
	require.NoError(t, err)
	defer s.Close()
	requireOutage(t, refusal(t, s), "client certificate")
}

// The server counts each broken handshake, and blocks the host at 100. A client certificate may expire at any time.
func TestLoginsPauseWhileTheServerRejectsTheClientCertificate(t *testing.T) {
	t.Parallel()
	server, err := servers[mysqlserver.MySQL]()
	proc.Check(t, err)
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		d := database{name: "d" + strings.ToLower(rand.Text())}.createOn(t, server)
		wire := link.Start(t, server.Addr())
		var expired atomic.Bool
		s := open(t, strings.Replace(d.dsn, server.Addr(), wire.Addr(), 1)+foreignCertificateIf(t, version, expired.Load))
		list := func() error { return s.List(t.Context(), func(guard.State) bool { return true }) }
		require.NoError(t, list())

		expired.Store(true)
		wire.Reset()
		const callers, callsEach = 16, 50 // The calls share ten attempts a second, so this takes 5 s.
		var all sync.WaitGroup
		for range callers {
			all.Go(func() {
				for range callsEach {
					assert.ErrorIs(t, list(), guard.ErrUnavailable)
				}
			})
		}
		all.Wait()
		requireOutage(t, list(), "certificate")
		accepted, _ := wire.Connections()
		assert.Less(t, accepted, 2*callers, tls.VersionName(version))

		expired.Store(false)
		require.Eventually(t, func() bool { return list() == nil }, time.Minute, 10*time.Millisecond)
	}
}

func TestAServerThatIsNotReadyIsNotTakenForARejectedCertificate(t *testing.T) {
	t.Parallel()
	const greeting, shutdown = "\x01\x00\x00\x00\x0a", "\x0b\x00\x00\x00\xff\x1d\x04Shutdown"
	for name, answers := range map[string][]string{ // to each connection in turn
		"a proxy has no backend":      {""},
		"one of two backends is up":   {"", greeting},
		"the server answers errors":   {"", shutdown, shutdown, "", ""},
		"the server goes up and down": {"", greeting, greeting, "", shutdown},
	} {
		t.Run(name, func(t *testing.T) {
			listener, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			defer listener.Close()
			go func() {
				for i := 0; ; i++ {
					conn, err := listener.Accept()
					if err != nil {
						return
					}
					_, _ = conn.Write([]byte(answers[i%len(answers)]))
					_ = conn.Close()
				}
			}()
			requireOutage(t, refusal(t, open(t, "app@tcp("+listener.Addr().String()+")/shop"+foreignCertificate(t, 0))), "")
		})
	}
}

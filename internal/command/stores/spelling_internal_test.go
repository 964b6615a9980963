package stores

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// weakerTLS matches all advice that would turn TLS or a part of its verification off.
const weakerTLS = `skip_verify=true|sslmode=(require|disable)|ssl-mode=(REQUIRED|VERIFY_CA)|tls=false|no TLS|use a URL without it`

func TestAURLThatAsksForVerificationIsAdvisedToVerify(t *testing.T) {
	const parameters = `ssl_cert_reqs=required ssl_cert_reqs=CERT_REQUIRED ssl_cert_reqs=optional ssl_cert_reqs=2 ssl_cert_reqs=
		skipVerify=False skipVerify=perhaps skip-verify=0 insecure=false insecure=no ssl-verify-server-cert=true
		SSL_Mode=verify-full SSL_Mode=VERIFY_CA TLS=true
		insecure=true&ssl_cert_reqs=required SSL_Mode=require&ssl-verify-server-cert=1
		useSSL=true&verifyServerCertificate=true ssl_verify_cert=true ssl_verify_identity=true sslaccept=strict verifyPeer=FULL
		rejectUnauthorized=true ssl_cert_reqs=none&ssl_check_hostname=true`
	for _, store := range []string{"redis://a", "rediss://a", "postgres://u@a/db", "mysql://u@a/db"} {
		for query := range strings.FieldsSeq(parameters) {
			u := store + "?" + query
			message := fmt.Sprint(open(u))
			assert.Regexp(t, `rediss://.*sslmode=verify-full.*ssl-mode=VERIFY_IDENTITY`, message, u)
			assert.NotRegexp(t, weakerTLS, message, u)
		}
	}
}

func TestOnlyAURLThatTurnsVerificationOffIsAdvisedToSkipIt(t *testing.T) {
	const parameters = `ssl_cert_reqs=none ssl_cert_reqs=CERT_NONE ssl_cert_reqs=none&ssl=true skipVerify=True insecure=1
		ssl-verify-server-cert=OFF ssl_cert_reqs=none&ssl_check_hostname=false`
	for _, store := range []string{"rediss://a", "postgres://u@a/db"} {
		for query := range strings.FieldsSeq(parameters) {
			u := store + "?" + query
			assert.ErrorContains(t, open(u), "skip_verify=true for Redis, sslmode=require for PostgreSQL, or ssl-mode=REQUIRED", u)
		}
	}
}

func TestNoAdviceGivesUpWhatTheURLAsksFor(t *testing.T) {
	for u, says := range map[string]string{
		"postgres://u@a/db?sslmode=verify-full&insecure=true":    "sslmode=verify-full",
		"mysql://u@a/db?ssl-mode=VERIFY_CA&insecure=true":        "ssl-mode=VERIFY_IDENTITY",
		"mysql://u@a/db?insecure=true&tls=true":                  "ssl-mode=VERIFY_IDENTITY",
		"rediss://a?insecure=true&skip_verify=false":             "verify the server",
		"rediss://a?ssl_check_hostname=false":                    "use rediss://",
		"rediss://a?sslmode=require":                             "use rediss://",
		"postgres://u@a/db?sslcrl=revoked.pem":                   "cannot enforce",
		"postgres://u@a/db?sslcrldir=revoked":                    "cannot enforce",
		"postgres://u@a/db?gssencmode=require":                   "cannot enforce",
		"postgres://u@a/db?requirepeer=postgres":                 "cannot enforce",
		"postgres://u@a/db?ssl_min_protocol_version=TLSv1.3":     "cannot enforce",
		"mysql://u@/db?host=/no/socket&ssl-mode=VERIFY_IDENTITY": "connect over TCP",
		"kubernetes://a/ns?tls=true":                             "by default",
	} {
		message := fmt.Sprint(open(u))
		assert.Contains(t, message, says, u)
		assert.NotRegexp(t, weakerTLS, message, u)
	}
}

func TestALimitOfTLSVersionsThatAddsNoSecurityMayBeLeftOut(t *testing.T) {
	for _, query := range []string{"ssl_min_protocol_version=TLSv1.2", "ssl_max_protocol_version=TLSv1.3"} {
		assert.ErrorContains(t, open("postgres://u@a/db?"+query), "use a URL without it", query)
	}
}

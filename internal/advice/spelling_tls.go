package advice

import (
	"net/url"
	"strings"
)

// These are the folded names of the parameters with which other clients configure TLS.
const (
	modeNames   = "tls ssl usessl requiressl sslmode"
	skipNames   = "insecure skipverify"
	verifyNames = "sslcertreqs sslverifyservercert sslverifycert verifyservercertificate verifypeer rejectunauthorized sslaccept"
	// A client that turns one of these off may still verify the CA.
	hostCheckNames = "sslcheckhostname sslverifyidentity"
	// pgx has no equivalent for these restrictions of libpq.
	restrictionNames = "sslcrl sslcrldir requirepeer gssencmode sslminprotocolversion sslmaxprotocolversion"
)

const offValues = "false no off 0 none certnone"

const (
	useTLS        = "use rediss:// or etcds://, or in the URL sslmode= for PostgreSQL and ssl-mode= for MySQL"
	useVerified   = "use rediss:// or etcds:// instead, which verify the server, or sslmode=verify-full for PostgreSQL and ssl-mode=VERIFY_IDENTITY for MySQL"
	useUnverified = "use rediss://host?skip_verify=true for Redis, sslmode=require for PostgreSQL, or ssl-mode=REQUIRED for MySQL"
	leaveOut      = "use a URL without it, since TLS is then at least version 1.2"
	cannotEnforce = "the command cannot enforce that, and a connection without it would be less secure"
)

// parameter is a flag or a URL parameter, with its name and value folded.
type parameter struct{ name, value string }

// tlsAdvice returns "" if the parameter is not about TLS.
func (p parameter) tlsAdvice(given url.Values) string {
	switch {
	case p.addsNoSecurity():
		return leaveOut
	case isOneOf(p.name, restrictionNames):
		return cannotEnforce
	case !isOneOf(p.name, modeNames) && !p.isAboutVerification():
		return ""
	case anyAsksForVerification(given):
		return useVerified
	case p.skipsVerification():
		return useUnverified
	}
	return useTLS
}

// addsNoSecurity reports whether the parameter limits the versions of TLS, but excludes no old one that Go would accept.
func (p parameter) addsNoSecurity() bool {
	isOldMinimum := p.name == "sslminprotocolversion" && isOneOf(p.value, "tlsv1 tlsv1.1 tlsv1.2")
	return isOldMinimum || p.name == "sslmaxprotocolversion"
}

func (p parameter) isAboutVerification() bool {
	return isOneOf(p.name, skipNames) || isOneOf(p.name, verifyNames) || isOneOf(p.name, hostCheckNames)
}

// skipsVerification is true only for values that clearly say so. Python's "optional" does not: its clients verify.
func (p parameter) skipsVerification() bool {
	if isOneOf(p.name, skipNames) {
		return isOneOf(p.value, "true yes on 1")
	}
	return isOneOf(p.name, verifyNames) && isOneOf(p.value, offValues)
}

func (p parameter) asksForVerification() bool {
	if isOneOf(p.name, hostCheckNames) {
		return !isOneOf(p.value, offValues)
	}
	if p.isAboutVerification() {
		return !p.skipsVerification()
	}
	if p.name == "tls" && isOneOf(p.value, "true 1") { // Go's MySQL driver then verifies the server.
		return true
	}
	return isOneOf(p.name, modeNames) && strings.HasPrefix(p.value, "verify")
}

func anyAsksForVerification(given url.Values) bool {
	for name := range given {
		if (parameter{fold(name), fold(given.Get(name))}).asksForVerification() {
			return true
		}
	}
	return false
}

package advice

import (
	"net/url"
	"slices"
	"strings"
)

// spellings maps our flags and URL parameters to those of psql, mysql, redis-cli, etcdctl and kubectl. It has only
// those whose translation does not depend on a value.
var spellings = map[string]string{
	"the URL of --store, as in redis://user@host:6379/0 or postgres://user@host:5432/database": "redis u d uri url host hostname port user username database dbname endpoints server namespace",
	"--password-file FILE": "a pass password askpass token",
	"--password-file FILE for a password, or the URL of --store for a port": "p",
	"--cacert FILE": "sslca sslcacerts sslrootcert tlsca certificateauthority cacert",
	"--cert FILE":   "sslcert sslcertfile tlscert clientcertificate cert",
	"--key FILE":    "sslkey sslkeyfile tlskey clientkey key",
	"the parameter host, or unix:///path for Redis":                                        "socket unixsocket",
	"the address as the host of the URL":                                                   "hostaddr",
	"connect_timeout=5 for PostgreSQL, timeout=5s for MySQL, or dial_timeout=5s for Redis": "connecttimeout",
	"compress=true for MySQL":                                                              "compression compress",
}

// Spelling returns the advice for a flag or parameter of another client, after a semicolon, or "" if there is none.
// given has its value and those of all parameters beside it, because the advice must not weaken the TLS that any of
// them asks for. Case, hyphens and underscores are ignored.
func Spelling(name string, given url.Values) string {
	if advice := (parameter{fold(name), fold(given.Get(name))}).tlsAdvice(given); advice != "" {
		return "; " + advice
	}
	for ours, theirs := range spellings {
		if isOneOf(fold(name), theirs) {
			return "; use " + ours
		}
	}
	return ""
}

// fold removes the differences between the spellings of one word, such as ssl-mode and SSL_Mode.
func fold(word string) string {
	return strings.NewReplacer("-", "", "_", "").Replace(strings.ToLower(word))
}

// isOneOf reports whether word is in a list that is separated by spaces.
func isOneOf(word, list string) bool { return slices.Contains(strings.Fields(list), word) }

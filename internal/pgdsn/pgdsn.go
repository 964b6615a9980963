// Package pgdsn reads and adjusts the connection strings of PostgreSQL, without importing a driver. A connection
// string is a URL or a list of keyword=value pairs.
//
// Source: https://www.postgresql.org/docs/current/libpq-connect.html#LIBPQ-CONNSTRING
package pgdsn

import (
	"cmp"
	"net"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
)

var (
	urlForm     = regexp.MustCompile(`^(postgres(?:ql)?://(?:[^/]*@)?([^/?]*)[^?]*)\??(.*)$`)
	hasLogin    = regexp.MustCompile(`^[a-z]+://[^/]*@`)
	keywordPair = regexp.MustCompile(`([\w.]+)\s*=\s*('(?:\\.|[^'\\])*'|(?:\\.|\S)*)`)
)

// WithoutPoolParameters drops the parameters of a pgxpool. A driver would send them to the server,
// which has no setting that begins with pool_.
func WithoutPoolParameters(dsn string) string {
	ofPool := func(pair string) bool { return strings.HasPrefix(pair, "pool_") }
	if m := urlForm.FindStringSubmatch(dsn); m != nil {
		return strings.TrimSuffix(m[1]+"?"+strings.Join(slices.DeleteFunc(strings.Split(m[3], "&"), ofPool), "&"), "?")
	}
	return keywordPair.ReplaceAllStringFunc(dsn, func(pair string) string {
		if ofPool(pair) {
			return ""
		}
		return pair
	})
}

// failoverDefaults let a driver get past a silent host and past a standby. By default it waits for the first
// without a limit, and stays with the second.
var failoverDefaults = []struct{ key, value, variable string }{
	{"connect_timeout", "2", "PGCONNECT_TIMEOUT"},
	{"target_session_attrs", "read-write", "PGTARGETSESSIONATTRS"},
}

// WithFailover adds what a driver needs to find the primary among several hosts. It leaves a setting alone if dsn or
// the environment has it, and changes nothing for a single host.
func WithFailover(dsn string) string {
	if !HasSeveralHosts(dsn) {
		return dsn
	}
	given, _ := parse(dsn)
	var added []string
	for _, setting := range failoverDefaults {
		if !given.Has(setting.key) && os.Getenv(setting.variable) == "" {
			added = append(added, setting.key+"="+setting.value)
		}
	}
	m := urlForm.FindStringSubmatch(dsn)
	if m == nil { // They go first, because a last keyword with an empty value would take them for its value.
		return strings.Join(append(added, dsn), " ")
	}
	if m[3] != "" {
		added = append(added, m[3])
	}
	return m[1] + "?" + strings.Join(added, "&")
}

// HasSeveralHosts reports whether dsn lists several hosts, or leaves that to a PGHOST which does.
func HasSeveralHosts(dsn string) bool {
	given, authority := parse(dsn)
	isOtherForm := dsn != "" && len(given) == 0 && !urlForm.MatchString(dsn) // as that of stdlib.RegisterConnConfig
	hosts := cmp.Or(given.Get("hostaddr"), given.Get("host"), authority, os.Getenv("PGHOST"))
	return !isOtherForm && strings.Contains(hosts, ",")
}

// Address returns the hosts and ports that dsn names, and never a part of the password.
func Address(dsn string) string {
	given, authority := parse(dsn)
	host, port := given.Get("host"), given.Get("port")
	if host != "" && port != "" {
		return net.JoinHostPort(host, port)
	}
	// After an unescaped slash in a password, what looks like the host is a part of the credentials.
	if strings.Contains(dsn, "@") && !hasLogin.MatchString(dsn) {
		authority = ""
	}
	return cmp.Or(host, authority)
}

// parse returns the parameters of dsn, and for a URL also what stands in the place of its hosts.
func parse(dsn string) (given url.Values, authority string) {
	if m := urlForm.FindStringSubmatch(dsn); m != nil {
		given, _ = url.ParseQuery(m[3]) // The driver reports a malformed query.
		return given, m[2]
	}
	given = url.Values{}
	for _, pair := range keywordPair.FindAllStringSubmatch(dsn, -1) {
		given.Set(pair[1], strings.Trim(pair[2], "'"))
	}
	return given, ""
}

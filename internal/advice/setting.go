package advice

import (
	"fmt"
	"strings"
)

// commandNames has the command's names for the Go options and functions whose values it passes on unchecked.
var commandNames = map[string]string{
	"Label": "--label", "Prefix": "--prefix", "pgstore.InSchema": "--schema", "OncePer": "once",
	"MaxTTL": "max_ttl", "Replicas": "replicas", "ReplicaTimeout": "replica_timeout", "ReadTimeout": "read_timeout",
}

// Name returns the name of a Go option as the reader knows it.
func Name(option string) string {
	if name, ok := commandNames[option]; ok && command.Load() {
		return name
	}
	return option
}

// Setting writes a Go option with its value as the reader knows it: Prefix("a") or --prefix "a".
func Setting(option string, value any) string {
	if name := Name(option); name != option {
		return fmt.Sprint(name, " ", value)
	}
	return fmt.Sprintf("%s(%v)", option, value)
}

// spellings maps the flags and URL parameters of psql, mysql, redis-cli, etcdctl and kubectl to ours.
var spellings = map[string]string{
	"the URL of --store, as in redis://user@host:6379/0 or postgres://user@host:5432/database": "u d uri url host hostname port user username database dbname endpoints server namespace",
	"--password-file FILE": "a pass password askpass token",
	"--password-file FILE for a password, or the URL of --store for a port": "p",
	"a URL without it, since the driver cannot enforce that":                "sslcrl sslcrldir requirepeer sslminprotocolversion sslmaxprotocolversion gssencmode",
	"--cacert FILE": "sslca sslcacerts sslrootcert tlsca certificateauthority cacert",
	"--cert FILE":   "sslcert sslcertfile tlscert clientcertificate cert",
	"--key FILE":    "sslkey sslkeyfile tlskey clientkey key",
	"the parameter host, or unix:///path for Redis":                                                            "socket unixsocket",
	"the address as the host of the URL":                                                                       "hostaddr",
	"rediss:// or etcds://, or in the URL sslmode= for PostgreSQL and ssl-mode= for MySQL":                     "tls ssl usessl requiressl sslmode sslverifyservercert",
	"rediss://host?skip_verify=true for Redis, sslmode=require for PostgreSQL, or ssl-mode=REQUIRED for MySQL": "insecure skipverify sslcertreqs",
	"connect_timeout=5 for PostgreSQL, timeout=5s for MySQL, or dial_timeout=5s for Redis":                     "connecttimeout",
	"compress=true for MySQL": "compression compress",
}

// Spelling returns "; use" and our spelling of another client's flag or parameter, or "" if there is none.
// It ignores case, hyphens and underscores.
func Spelling(name string) string {
	name = strings.NewReplacer("-", "", "_", "").Replace(strings.ToLower(name))
	for ours, theirs := range spellings {
		if name != "" && strings.Contains(" "+theirs+" ", " "+name+" ") {
			return "; use " + ours
		}
	}
	return ""
}

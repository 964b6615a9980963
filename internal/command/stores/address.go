package stores

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/holdfast-go/holdfast/internal/advice"
	"github.com/holdfast-go/holdfast/internal/command/cli"
)

// Address is a store URL that can be read in only one way. No error in this file quotes any part of
// a URL, because in a malformed one any part may belong to the password.
type Address struct {
	Hosts          []string // host:port; the port is empty if the driver has no default
	User, Password string
	Path           string
	Query          url.Values
	TLS            *tls.Config // nil unless the scheme or a file asks for TLS

	scheme string
	login  string // the user and password before the "@", as they were typed
	driver *kind
	keys   []string // of Query, in the order of the URL
	files  Files
}

// Secret returns the Password of the address in a form that follows its file.
func (a *Address) Secret() *Password { return &Password{path: a.files.Password, text: a.Password} }

const escapeAdvice = "in a password write # / ? & % and space as %23 %2F %3F %26 %25 %20, or use --password-file"

var (
	nextURL       = regexp.MustCompile(`[\s,]+([a-zA-Z]+://)`)
	brokenScheme  = regexp.MustCompile(`^[a-zA-Z]+(:/|//)`)
	hostAndPort   = regexp.MustCompile(`^(?:\[(.*)\]|([\pL\pN._-]*))(?::(.*))?$`)
	socketHost    = regexp.MustCompile(`(?i)^%2f(?:[\w.-]|%2f|%3a|%20)*(?::\d+)?$`)
	onlyPort      = regexp.MustCompile(`^:\d+$`)
	parameterName = regexp.MustCompile(`^[\w.-]+$`)
	strayPassword = regexp.MustCompile(`(?is)password\s*=|:.*@`)

	// dotNetString matches "host:6380,password=...,ssl=True", whose password has no escapes.
	//
	// Source: https://stackexchange.github.io/StackExchange.Redis/Configuration
	dotNetString = regexp.MustCompile(`(?i)^[\w.-]+(:\d+)?\s*,([^@]*,)?\s*(password|ssl|abortConnect)\s*=`)

	errEmptyHost = errors.New("the host is empty; is a variable unset? For this machine write localhost")
	errEscape    = errors.New(`a "%" in the URL is not followed by two hexadecimal digits; ` + escapeAdvice)
	errStray     = errors.New(`the URL has an "@" or a password in the wrong place; ` + escapeAdvice)
)

// splitURLs splits a list at white space or commas before a scheme.
func splitURLs(list string) (urls []string) {
	list = strings.TrimSpace(cli.Clean(list))
	start := 0
	for _, m := range nextURL.FindAllStringSubmatchIndex(list, -1) {
		urls, start = append(urls, list[start:m[0]]), m[2]
	}
	return append(urls, list[start:])
}

func parseAll(urls []string) (addresses []Address, err error) {
	for i, u := range urls {
		a, err := parseAddress(u)
		switch {
		case err != nil && len(urls) > 1:
			return nil, fmt.Errorf("URL %d: %w", i+1, err)
		case err != nil:
			return nil, err
		case len(urls) > 1 && a.driver.name != redisDriver:
			return nil, fmt.Errorf("several URLs make a Redlock, so all must be Redis; give %s one URL, with commas between its hosts", a.driver.name)
		}
		addresses = append(addresses, a)
	}
	return addresses, nil
}

func parseAddress(text string) (a Address, err error) {
	scheme, rest, found := strings.Cut(text, "://")
	if !found {
		scheme, rest = "redis", text
	}
	a.scheme = strings.ToLower(scheme)
	a.driver = driverOf(a.scheme)
	switch {
	case text == "":
		return a, errors.New("the URL is empty; is a variable unset?")
	case strings.ContainsAny(text[:1], `"'`):
		return a, errors.New("the URL begins with a quote, but does not end with it")
	case strings.ContainsFunc(text, unicode.IsControl):
		return a, errors.New("the URL contains a line break or another control character")
	case strings.Contains(text, "@tcp("):
		return a, errors.New("this is a DSN of Go's MySQL driver; write mysql://user@host:3306/database")
	case a.driver == nil, !found && brokenScheme.MatchString(text):
		return a, schemeError()
	case a.driver.name == redisDriver && dotNetString.MatchString(rest):
		return a, advice.RedisDotNet
	case strings.Contains(rest, "#"):
		return a, errors.New(`the URL contains "#", which would cut off the rest; ` + escapeAdvice)
	}
	rest, query, _ := strings.Cut(rest, "?")
	authority, _, _ := strings.Cut(rest, "/")
	at := strings.LastIndex(authority, "@")
	a.login = authority[:max(at, 0)]
	user, password, _ := strings.Cut(a.login, ":")
	path := rest[len(authority):]
	for field, escaped := range map[*string]string{&a.User: user, &a.Password: password, &a.Path: path} {
		if *field, err = url.PathUnescape(escaped); err != nil {
			return a, errEscape
		}
	}
	if a.scheme != "unix" && strings.Contains(path, "@") || strayPassword.MatchString(a.Path) || strayPassword.MatchString(a.User) {
		return a, errStray
	}
	if err := a.parseQuery(query); err != nil {
		return a, err
	}
	err = a.parseHosts(authority[at+1:])
	return a, err
}

func schemeError() error {
	var known []string
	for _, d := range drivers {
		known = slices.Concat(known, d.schemes, d.tlsSchemes)
	}
	return fmt.Errorf("invalid URL scheme: want one of %s, followed by two slashes", strings.Join(known, ": ")+":")
}

func (a *Address) parseQuery(query string) error {
	a.Query = url.Values{}
	if a.driver.name == redisDriver { // go-redis reads a plus sign as a space, and libpq does not.
		query = strings.ReplaceAll(query, "+", "%20")
	}
	for pair := range strings.FieldsFuncSeq(query, func(r rune) bool { return r == '&' }) {
		key, escaped, found := strings.Cut(pair, "=")
		value, err := url.PathUnescape(escaped)
		mayHaveAt := isPassword(key) || slices.Contains([]string{"user", "username", "client_name", "master_name"}, key)
		switch {
		case strings.Contains(pair, "@") && !mayHaveAt, !isPassword(key) && strayPassword.MatchString(value):
			return errStray
		case err != nil:
			return errEscape
		case !found || !parameterName.MatchString(key):
			return errors.New("a parameter of the URL is not written as name=value; " + escapeAdvice)
		case key == "db" && a.scheme != "unix" && len(a.Path) > 1 && a.Path[1:] != value:
			cli.Warn("the URL names two databases; the parameter db counts")
		case a.Query.Has(key) && key != "addr":
			cli.Warn("%s is given more than once; the last value counts", a.parameter(key))
			a.Query.Del(key)
		}
		a.Query.Add(key, value)
		if a.keys = append(a.keys, key); value == "" {
			cli.Warn("%s is empty; is a variable unset?", a.parameter(key))
		}
	}
	return nil
}

func (a *Address) parseHosts(list string) error {
	switch {
	case a.scheme == "unix" && (list != "" && list != "localhost" || len(a.Path) < 2):
		return errors.New("a socket needs an absolute path, as in unix:///run/redis.sock")
	case a.scheme == "unix":
		return nil
	case a.Query.Has("host") && slices.Contains(strings.Split(a.Query.Get("host"), ","), ""):
		return errEmptyHost
	case a.Query.Has("host") && list != "" && a.driver.name != postgresDriver: // For libpq the parameter counts.
		return errors.New("the URL has both a host and the parameter host")
	case list == "" && a.driver.port == "" && (a.Query.Has("host") || a.Query.Has("service")):
		return nil
	case strings.Contains(list, ",") && a.driver.name == redisDriver:
		return errors.New("a Redis URL has one host: give a Redlock one redis:// URL for each server, and a Cluster or Sentinel ?addr=host:port")
	}
	for text := range strings.SplitSeq(list, ",") {
		host, err := parseHost(text, a.driver.port)
		if a.driver.name == postgresDriver && (socketHost.MatchString(text) || a.Query.Has("host") && onlyPort.MatchString(text)) {
			host = text
		} else if err != nil {
			return err
		}
		a.Hosts = append(a.Hosts, host)
	}
	return nil
}

func parseHost(text, defaultPort string) (string, error) {
	m := hostAndPort.FindStringSubmatch(text)
	switch {
	case strings.ContainsFunc(text, unicode.IsSpace):
		return "", errors.New("the host contains a space; in a list, each URL needs its scheme")
	case strings.Contains(text, "$"):
		return "", errors.New(`the host contains "$"; was a variable not expanded?`)
	case m == nil:
		return "", errors.New("the host contains a character that no host name has")
	case m[1] == "" && m[2] == "":
		return "", errEmptyHost
	}
	ip, port := strings.Replace(m[1], "%25", "%", 1), m[3]
	if _, err := netip.ParseAddr(ip); ip != "" && err != nil {
		return "", errors.New("the host in brackets is not an IP address")
	}
	if n, err := strconv.ParseUint(port, 10, 16); port != "" && (err != nil || n == 0) {
		return "", errors.New("the port is not a number from 1 to 65535")
	}
	if strings.HasSuffix(text, ":") {
		return "", errors.New("the port after the colon is empty; is a variable unset?")
	}
	return net.JoinHostPort(cmp.Or(ip, strings.ToLower(m[2])), cmp.Or(port, defaultPort)), nil
}

func isPassword(key string) bool { return strings.HasSuffix(strings.ToLower(key), "password") }

// followsPassword reports whether key may be the rest of a password with an unescaped "&".
func (a *Address) followsPassword(key string) bool {
	return slices.ContainsFunc(a.keys[:max(0, slices.Index(a.keys, key))], isPassword)
}

// parameter names a parameter for a message.
func (a *Address) parameter(key string) string {
	if a.followsPassword(key) {
		return "a parameter after the password (in which & is written %26)"
	}
	return "the parameter " + key
}

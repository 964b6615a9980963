package stores

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/x509"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"os"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/internal/advice"
	"github.com/holdfast-go/holdfast/internal/command/cli"
)

// MySQLInEnvironment reports whether the store of the environment is a MySQL.
func MySQLInEnvironment() bool {
	a, err := parseAddress(splitURLs(os.Getenv(cli.EnvStore))[0])
	return err == nil && a.driver == driverOf("mysql")
}

func openMySQL(_ Config, addresses []Address) (*Store, error) {
	_ = mysql.SetLogger(&mysql.NopLogger{}) // Only nil is refused.
	config, err := mysqlConfig(addresses[0])
	if err != nil {
		return nil, err
	}
	if _, err := mysql.ParseDSN(config.FormatDSN()); err != nil {
		return nil, errors.New("the MySQL driver refuses this combination of parameters")
	}
	store, err := mysqlstore.Open(mysqlDriver(*config, addresses[0]).register(), config.FormatDSN())
	if err != nil {
		return nil, err
	}
	database := mysqlDatabase(mysqlDriver(*config, addresses[0]))
	config.MultiStatements = true
	withDB := func(use func(*sql.DB) error) error {
		db := sql.OpenDB(mysqlDriver(*config, addresses[0]))
		defer db.Close()
		return use(db)
	}
	return &Store{
		Locks: store, Close: func() { _ = store.Close() }, Dialect: "mysql", Database: database,
		Exec: func(ctx context.Context, script string) error {
			return withDB(func(db *sql.DB) error { _, err := db.ExecContext(ctx, script); return err })
		},
		Migrate: func(ctx context.Context) error {
			return withDB(func(db *sql.DB) error { return mysqlstore.Migrate(ctx, db) })
		},
	}, nil
}

func mysqlDriver(config mysql.Config, a Address) *sqlDriver {
	const accessDenied = 1045
	connect := func(ctx context.Context, password string) (driver.Conn, error) {
		attempt := config
		attempt.Passwd = password
		connector, err := mysql.MySQLDriver{}.OpenConnector(attempt.FormatDSN())
		if err != nil {
			return nil, err
		}
		conn, err := connector.Connect(ctx)
		return conn, adviseOnMySQLTLS(a, err)
	}
	return &sqlDriver{a.Secret(), connect, func(err error) bool { return errors.Is(err, &mysql.MySQLError{Number: accessDenied}) }}
}

// adviseOnMySQLTLS adds advice to the error of a login, which may be nil, if the cause is a TLS setting.
func adviseOnMySQLTLS(a Address, err error) error {
	const secureTransportRequired = 3159
	wrongHost, isWrongHost := errors.AsType[x509.HostnameError](err)
	switch {
	case err == nil:
		return nil
	case isWrongHost && len(wrongHost.Certificate.DNSNames)+len(wrongHost.Certificate.IPAddresses) == 0:
		return fmt.Errorf("%w: %w", namelessAdvice(a), err)
	case errors.Is(err, &mysql.MySQLError{Number: secureTransportRequired}):
		return fmt.Errorf("%w: %w", advice.MySQLNeedsTLS, err)
	case a.Query.Get("tls") == "preferred" && strings.Contains(err.Error(), "tls: "): // Package tls has no types for most errors.
		return fmt.Errorf("%w: %w", advice.MySQLOldTLS, err)
	}
	return err
}

// namelessAdvice is for a certificate that names no host. Only a URL that leaves the verification to the default is
// advised a weaker one. mysqlConfig has translated ssl-mode to tls by now.
func namelessAdvice(a Address) advice.Text {
	if a.Query.Has("tls") {
		return advice.MySQLNeedsName
	}
	return advice.MySQLNameless
}

// sslModes maps ssl-mode of MySQL's clients to the driver's tls. The driver lacks verify_ca, which mysqlConfig adds.
var sslModes = map[string]string{"disabled": "false", "preferred": "preferred", "required": "skip-verify", "verify_ca": "skip-verify", "verify_identity": "true"}

func mysqlConfig(a Address) (*mysql.Config, error) {
	socket, mode := a.Query.Get("host"), strings.ToLower(a.Query.Get("ssl-mode"))
	typed := maps.Clone(a.Query)
	if a.Query.Has("ssl-mode") {
		if sslModes[mode] == "" || a.Query.Has("tls") {
			return nil, errors.New("ssl-mode replaces tls, and is DISABLED, PREFERRED, REQUIRED, VERIFY_CA or VERIFY_IDENTITY")
		}
		a.Query.Set("tls", sslModes[mode])
	}
	leavesTLSOpen := !a.Query.Has("tls") && a.TLS == nil
	if leavesTLSOpen && socket == "" { // MySQL's own clients have this default.
		a.Query.Set("tls", "preferred")
	}
	a.Query.Del("host")
	a.Query.Del("ssl-mode")
	c, err := mysqlParameters(a, typed)
	switch {
	case err != nil:
		return nil, err
	case len(a.Path) < 2:
		return nil, errors.New("the URL names no database: add /NAME after the host")
	case a.User == "" || strings.Contains(a.User, ":"):
		return nil, errors.New("MySQL needs a user without a colon, as in mysql://app@db/shop")
	case len(a.Hosts) > 1:
		return nil, errors.New("a MySQL URL has one host, the primary")
	case mode == "verify_ca" && a.files.CA == "":
		return nil, errors.New("ssl-mode=VERIFY_CA needs --cacert")
	case a.TLS != nil && (c.TLSConfig == "false" || c.TLSConfig == "preferred"):
		return nil, errors.New("--cacert and --cert need TLS: leave out the parameters tls and ssl-mode")
	case socket != "" && c.TLSConfig == "true":
		return nil, errors.New("a socket has no host name to verify: connect over TCP, to a host that the certificate names")
	case socket != "" && c.TLSConfig != "skip-verify" && a.TLS != nil:
		return nil, errors.New("a socket has no host name to verify: use ssl-mode=VERIFY_CA")
	case a.TLS != nil:
		a.TLS.InsecureSkipVerify = c.TLSConfig == "skip-verify" //nolint:gosec // The user has asked for that.
		if a.TLS.InsecureSkipVerify && a.TLS.RootCAs != nil {
			a.TLS = accepting(a.TLS, "")
		}
		c.TLSConfig = rand.Text()
		err = mysql.RegisterTLSConfig(c.TLSConfig, a.TLS)
	}
	if c.AllowFallbackToPlaintext && (a.TLS != nil || c.TLS != nil && c.TLSConfig != "preferred") {
		cli.Warn("allowFallbackToPlaintext permits a connection without TLS")
	}
	if c.Net, c.Addr = "unix", socket; socket == "" {
		host, port, _ := net.SplitHostPort(a.Hosts[0])
		c.Net, c.Addr = "tcp", net.JoinHostPort(host, cmp.Or(port, "3306"))
	}
	c.User, c.Passwd, c.DBName = a.User, a.Password, a.Path[1:]
	c.Timeout, c.Params = cmp.Or(c.Timeout, ConnectWithin), map[string]string{"autocommit": "1"}
	return c, err
}

// mysqlParameters refuses those that the driver does not know, which it would send as SQL. typed has the
// parameters before ssl-mode was translated.
func mysqlParameters(a Address, typed url.Values) (*mysql.Config, error) {
	if a.Query.Get("autocommit") == "1" {
		a.Query.Del("autocommit")
	}
	parse := func(q url.Values) (*mysql.Config, error) {
		return mysql.ParseDSN("/?" + strings.ReplaceAll(q.Encode(), "%2C", ","))
	}
	for _, key := range a.keys {
		if key != "strict" { // The driver panics at this one.
			if c, err := parse(url.Values{key: a.Query[key]}); err == nil && len(c.Params) == 0 {
				continue
			}
		}
		return nil, fmt.Errorf("%s is unknown to the MySQL driver, or its value is invalid%s", a.parameter(key), advice.Spelling(key, typed))
	}
	return parse(a.Query)
}

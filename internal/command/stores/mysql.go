package stores

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/holdfast-go/holdfast/guard/mysqlstore"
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
	store, err := mysqlstore.Open("mysql", config.FormatDSN())
	if err != nil {
		return nil, errors.New("the MySQL driver refuses this combination of parameters")
	}
	config.MultiStatements = true
	withDB := func(use func(*sql.DB) error) error {
		db, err := sql.Open("mysql", config.FormatDSN())
		if err != nil {
			return err
		}
		defer db.Close()
		return use(db)
	}
	return &Store{
		Locks: store, Close: func() { _ = store.Close() }, Dialect: "mysql",
		Exec: func(ctx context.Context, script string) error {
			return withDB(func(db *sql.DB) error { _, err := db.ExecContext(ctx, script); return err })
		},
		Migrate: func(ctx context.Context) error {
			return withDB(func(db *sql.DB) error { return mysqlstore.Migrate(ctx, db) })
		},
	}, nil
}

func mysqlConfig(a Address) (*mysql.Config, error) {
	socket := a.Query.Get("host")
	a.Query.Del("host")
	c, err := mysqlParameters(a)
	switch {
	case err != nil:
		return nil, err
	case len(a.Path) < 2:
		return nil, errors.New("the URL names no database: add /NAME after the host")
	case a.User == "" || strings.Contains(a.User, ":"):
		return nil, errors.New("MySQL needs a user without a colon, as in mysql://app@db/shop")
	case len(a.Hosts) > 1:
		return nil, errors.New("a MySQL URL has one host, the primary")
	case a.TLS != nil && c.TLSConfig != "" && c.TLSConfig != "true":
		return nil, errors.New("--cacert and --cert need TLS: leave out the parameter tls")
	case a.TLS != nil:
		c.TLSConfig = rand.Text()
		err = mysql.RegisterTLSConfig(c.TLSConfig, a.TLS)
	}
	if c.Net, c.Addr = "unix", socket; socket == "" {
		host, port, _ := net.SplitHostPort(a.Hosts[0])
		c.Net, c.Addr = "tcp", net.JoinHostPort(host, cmp.Or(port, "3306"))
	}
	c.User, c.Passwd, c.DBName = a.User, a.Password, a.Path[1:]
	c.Timeout, c.Params = cmp.Or(c.Timeout, ConnectWithin), map[string]string{"autocommit": "1"}
	return c, err
}

// mysqlParameters refuses those that the driver does not know, which it would send as SQL.
func mysqlParameters(a Address) (*mysql.Config, error) {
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
		return nil, fmt.Errorf("%s is unknown to the MySQL driver, or its value is invalid; TLS is tls=true", a.parameter(key))
	}
	return parse(a.Query)
}

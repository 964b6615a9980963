package stores

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/advice"
	"github.com/holdfast-go/holdfast/internal/command/cli"
)

func openPostgres(c Config, addresses []Address) (*Store, error) {
	config, err := postgresConfig(addresses[0])
	if err != nil {
		return nil, err
	}
	login := &sqlDriver{
		password: &Password{path: c.Files.Password, text: config.Password},
		connect: func(ctx context.Context, password string) (driver.Conn, error) {
			attempt := *config
			attempt.Password = password
			return stdlib.GetConnector(attempt).Connect(ctx)
		},
		refused: func(err error) bool { // PgBouncer reports a wrong password as a violation of the protocol.
			e, ok := errors.AsType[*pgconn.PgError](err)
			return ok && (e.Code == "28P01" || e.Code == "28000" || e.Code == "08P01")
		},
	}
	store, err := pgstore.Open(login.register(), fmt.Sprintf("host='%s' port=%d", config.Host, config.Port), pgstore.InSchema(c.Schema))
	if err != nil {
		return nil, err
	}
	return &Store{
		Locks:   store,
		Close:   func() { _ = store.Close() },
		Dialect: "postgres",
		Exec: func(ctx context.Context, script string) error {
			conn, err := pgx.ConnectConfig(ctx, config)
			if err != nil {
				return err
			}
			defer conn.Close(ctx)
			_, err = conn.Exec(ctx, script)
			return err
		},
	}, nil
}

// PostgresSchema returns the SQL of pgstore for a schema, without connecting.
func PostgresSchema(schema string) (string, error) {
	store, err := pgstore.Open("pgx", "host="+os.DevNull, pgstore.InSchema(schema))
	if err != nil {
		return "", err
	}
	defer store.Close()
	return store.Schema(), nil
}

// unusedParameter matches those for a service's pgxpool, and those with which libpq tunes what pgx lacks or always does.
var unusedParameter = regexp.MustCompile(`^(pool_|keepalives|gssencmode=(disable|prefer)$|(sslcompression|gsslib|fallback_application_name|load_balance_hosts)=)`)

var withPort = regexp.MustCompile(`:\d+$`)

// postgresURL escapes what earlier releases accept as it is, and pgx would misread: "@" in a password, and
// spaces and "=" in a value. The parameter without is left out.
func postgresURL(a Address, without string) string {
	escape := func(s string) string { return strings.ReplaceAll(url.QueryEscape(s), "+", "%20") }
	var hosts, query []string
	for _, host := range a.Hosts {
		if host[0] == '[' {
			host = strings.Replace(host, "%", "%25", 1)
		}
		hosts = append(hosts, host)
	}
	for _, key := range a.keys {
		if pair := key + "=" + escape(a.Query.Get(key)); key != without && !unusedParameter.MatchString(pair) {
			query = append(query, pair)
		}
	}
	return fmt.Sprintf("postgres://%s:%s@%s/%s?%s", escape(a.User), escape(a.Password), strings.Join(hosts, ","),
		escape(strings.TrimPrefix(a.Path, "/")), strings.Join(query, "&"))
}

func postgresConfig(a Address) (*pgx.ConnConfig, error) {
	switch mode := cmp.Or(a.Query.Get("sslmode"), map[string]string{"true": "require"}[a.Query.Get("ssl")]); {
	case len(a.Path) < 2 && a.Query.Get("dbname")+a.Query.Get("service") == "":
		return nil, errors.New("the URL names no database: add /NAME after the host")
	case strings.Contains(a.User+a.Query.Get("user"), ":"): // Errors quote the user.
		return nil, errors.New("the user contains a colon; do not escape the one before the password")
	case a.TLS == nil:
	case mode == "disable" || mode == "allow" || mode == "prefer":
		return nil, errors.New("--cacert and --cert need TLS: leave out sslmode, or set it to verify-full")
	case mode == "require" && a.TLS.RootCAs != nil: // libpq does the same.
		a.Query["sslmode"], a.keys = []string{"verify-ca"}, append(a.keys, "sslmode")
	case mode == "":
		a.Query["sslmode"], a.keys = []string{"verify-full"}, append(a.keys, "sslmode")
	}
	// These may be meant for the child command, but they also decide where the locks are.
	inURL := map[string]bool{"user": a.User != "", "port": len(a.Hosts) > 1 || withPort.MatchString(strings.Join(a.Hosts, ""))}
	for _, key := range []string{"port", "user", "options", "service"} {
		if variable := "PG" + strings.ToUpper(key); os.Getenv(variable) != "" && !inURL[key] && !a.Query.Has(key) {
			cli.Warn("the URL has no %s, so %s applies to the store", key, variable)
		}
	}
	config, err := pgx.ParseConfig(postgresURL(a, ""))
	if err != nil { // It quotes the URL, so the culprit is found by leaving out one parameter at a time.
		for _, key := range a.keys {
			if _, err := pgx.ParseConfig(postgresURL(a, key)); err == nil {
				return nil, fmt.Errorf("%s has an invalid value, or names a file that cannot be used", a.parameter(key))
			}
		}
		return nil, errors.New("the PostgreSQL driver refuses a PG* variable of the environment, or several parameters of the URL")
	}
	for key := range config.RuntimeParams { // The server would quote one that it does not know.
		if a.followsPassword(key) && !slices.Contains([]string{"application_name", "search_path", "options"}, key) {
			return nil, fmt.Errorf("%s is unknown to the driver; put the password last", a.parameter(key))
		} else if ours := advice.Spelling(key); ours != "" {
			return nil, fmt.Errorf("%s is unknown to the driver%s", a.parameter(key), ours)
		}
	}
	config.ConnectTimeout = cmp.Or(config.ConnectTimeout, ConnectWithin)
	certificates := a.TLS != nil || os.Getenv("PGSSLROOTCERT")+os.Getenv("PGSSLCERT")+a.Query.Get("sslrootcert")+a.Query.Get("sslcert") != ""
	for _, attempt := range append([]*pgconn.FallbackConfig{{TLSConfig: config.TLSConfig}}, config.Fallbacks...) {
		if addCertificates(attempt.TLSConfig, a.TLS); certificates && attempt.TLSConfig == nil {
			cli.Warn("a certificate is given, but the connection may be without TLS; to rule that out, use TCP and sslmode=verify-full")
		}
	}
	return config, nil
}

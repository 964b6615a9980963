package stores

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/advice"
	"github.com/holdfast-go/holdfast/internal/command/cli"
	"github.com/holdfast-go/holdfast/internal/pgdsn"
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
	store, err := pgstore.Open(login.register(), fmt.Sprintf("host='%s'", postgresServers(config)), pgstore.InSchema(c.Schema))
	if err != nil {
		return nil, err
	}
	return &Store{
		Locks: store, Close: func() { _ = store.Close() }, SharesRoundTrips: true, Dialect: "postgres", Database: postgresDatabase(login),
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

// postgresServers lists all servers that the driver may choose, since any of them can be the primary.
func postgresServers(config *pgx.ConnConfig) string {
	address := func(host string, port uint16) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }
	servers := []string{address(config.Host, config.Port)}
	for _, other := range config.Fallbacks {
		servers = append(servers, address(other.Host, other.Port))
	}
	return strings.Join(slices.Compact(servers), ",") // A server comes twice if it is tried with and without TLS.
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

var (
	// unusedParameter matches those for a service's pgxpool, and those with which libpq tunes what pgx lacks or always does.
	unusedParameter = regexp.MustCompile(`^(pool_|keepalives|gssencmode=(disable|prefer)$|client_encoding=auto$|(sslcompression|gsslib|fallback_application_name|load_balance_hosts)=)`)
	withPort        = regexp.MustCompile(`:\d+$`)
)

// postgresURL escapes what pgx would misread as it was typed: "@" in a password, and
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
		if key != without {
			query = append(query, key+"="+escape(a.Query.Get(key)))
		}
	}
	return fmt.Sprintf("postgres://%s:%s@%s/%s?%s", escape(a.User), escape(a.Password), strings.Join(hosts, ","),
		escape(strings.TrimPrefix(a.Path, "/")), strings.Join(query, "&"))
}

// checkPostgres refuses a URL that leaves open where the locks are, and warns of variables that decide that.
func checkPostgres(a Address) error {
	if strings.Contains(a.User+a.Query.Get("user"), ":") { // Errors quote the user.
		return errors.New("the user contains a colon; do not escape the one before the password")
	}
	database := len(a.Path) > 1 || a.Query.Has("dbname")
	if !database && !a.Query.Has("service") || slices.Equal(a.Query["dbname"], []string{""}) {
		return errors.New("the URL names no database: add /NAME after the host")
	}
	for key, named := range map[string]bool{
		"host": len(a.Hosts) > 0, "port": len(a.Hosts) > 1 || withPort.MatchString(strings.Join(a.Hosts, "")),
		"user": a.User != "", "database": database, "options": false, "service": false,
	} {
		if variable := "PG" + strings.ToUpper(key); named && a.Query.Has(key) && a.Query.Get(key) == "" {
			return fmt.Errorf("%s would erase the %s", a.parameter(key), key)
		} else if !named && !a.Query.Has(key) && os.Getenv(variable) != "" { // It may be meant for the child command.
			cli.Warn("the URL has no %s, so %s may apply to the store", key, variable)
		}
	}
	return nil
}

func postgresConfig(a Address) (*pgx.ConnConfig, error) {
	if err := checkPostgres(a); err != nil {
		return nil, err
	}
	switch mode := a.Query.Get("sslmode"); {
	case a.TLS == nil:
	case mode == "disable" || mode == "allow" || mode == "prefer":
		return nil, errors.New("--cacert and --cert need TLS: leave out sslmode, or set it to verify-full")
	case mode == "require" && a.TLS.RootCAs != nil: // libpq does the same.
		a.Query.Set("sslmode", "verify-ca")
	case mode == "":
		a.Query.Set("sslmode", "verify-full")
	}
	if strings.HasPrefix(a.Query.Get("sslmode"), "verify") { // It goes last, or ssl=true would weaken it.
		a.keys = append(a.keys, "sslmode")
	}
	config, err := pgx.ParseConfig(pgdsn.WithFailover(postgresURL(a, "")))
	if err != nil { // It quotes the URL, so the culprit is found by leaving out one parameter at a time.
		for _, key := range a.keys {
			if _, err := pgx.ParseConfig(postgresURL(a, key)); err == nil {
				return nil, fmt.Errorf("%s has an invalid value, or names a file that cannot be used", a.parameter(key))
			}
		}
		return nil, errors.New("the PostgreSQL driver refuses a PG* variable of the environment, or several parameters of the URL")
	}
	maps.DeleteFunc(config.RuntimeParams, func(key, value string) bool { return unusedParameter.MatchString(key + "=" + value) })
	inURLOrder := func(x, y string) int { return slices.Index(a.keys, x) - slices.Index(a.keys, y) }
	for _, key := range slices.SortedFunc(maps.Keys(config.RuntimeParams), inURLOrder) { // The server would quote one that it does not know.
		if a.followsPassword(key) && !slices.Contains([]string{"application_name", "search_path", "options"}, key) {
			return nil, fmt.Errorf("%s is unknown to the driver; put the password last", a.parameter(key))
		} else if ours := advice.Spelling(key, a.Query); ours != "" {
			return nil, fmt.Errorf("%s is unknown to the driver%s", a.parameter(key), ours)
		}
	}
	if !a.Query.Has("default_query_exec_mode") { // pgx would prepare statements, which PgBouncer may not track.
		config.DefaultQueryExecMode = pgx.QueryExecModeExec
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

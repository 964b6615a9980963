package stores

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/holdfast-go/holdfast/internal/command/cli"
)

// Help describes the flags of [Config.Flags].
const Help = `
The store:
  --store URL   default $HOLDFAST_STORE
      Redis, Valkey  host:port, redis://[user:password@]host[:port][/db], unix:///path,
                     rediss:// for TLS. The connected replicas confirm each lock.
                     ?replicas=0 turns that off. ?replicas=N, with the number of all of
                     them, gives none up, and waits for &replica_timeout=300ms.
                     ?allow_eviction=true accepts a server that can evict locks.
      Cluster        any one node; ?addr=host:port names more
      Sentinel       redis://host:26379?master_name=NAME[&addr=host:port]
      Redlock        --store once for each of 3, 5, ... servers
      PostgreSQL     postgres://user@host[:port]/database
      MySQL, MariaDB mysql://user@host[:port]/database[?ssl-mode=VERIFY_IDENTITY]
      Kubernetes     kubernetes://in-cluster[/namespace] in a pod, or
                     kubernetes://host[:port]/namespace
      etcd           etcd://[user@]host[:port][,host...], etcds:// for TLS
  --prefix P    prefix of the keys in Redis or etcd; default $HOLDFAST_PREFIX
  --schema S    schema of the tables in PostgreSQL; default $HOLDFAST_SCHEMA
  --password-file FILE            the password of the store, or a Kubernetes token
  --sentinel-password-file FILE   the password of the Sentinels
  --cacert FILE                   the CA certificates to trust, as PEM
  --cert FILE, --key FILE         a client certificate and its key, as PEM
If the URL comes from the environment, so may the files: $HOLDFAST_PASSWORD_FILE,
$HOLDFAST_SENTINEL_PASSWORD_FILE, $HOLDFAST_CACERT, $HOLDFAST_CERT, $HOLDFAST_KEY.
A password file is read again when the server refuses a login.
`

// Config says which store to open.
type Config struct {
	URLs           []string
	Prefix, Schema string
	Files          Files
}

// Flags defines the flags that every verb has.
func (c *Config) Flags(f *flag.FlagSet) {
	f.Func("store", cli.URL, c.add)
	f.StringVar(&c.Prefix, "prefix", Variable("prefix"), cli.Verbatim)
	f.StringVar(&c.Schema, "schema", Variable("schema"), "")
	for _, file := range c.Files.flags() {
		f.StringVar(file.path, file.name, "", cli.File)
	}
}

// add checks a URL at once. If a shell has split it at a space in the password, the next
// arguments must not get as far as a message of their own.
func (c *Config) add(value string) error {
	c.URLs = append(c.URLs, splitURLs(value)...)
	if _, err := parseAll(c.URLs); err != nil {
		return fmt.Errorf("--store: %w", err)
	}
	return nil
}

func (c *Config) readEnvironment() error {
	store := cli.Clean(os.Getenv(cli.EnvStore))
	if store == "" {
		return fmt.Errorf("no store given: use --store URL, or set %s", cli.EnvStore)
	}
	c.URLs = splitURLs(store)
	for _, file := range c.Files.flags() {
		*file.path = cmp.Or(*file.path, Variable(file.name))
		if _, set := os.LookupEnv(variableOf(file.name)); set && *file.path == "" {
			cli.Warn("%s is ignored, since it is empty", variableOf(file.name))
		}
	}
	return nil
}

func variableOf(flag string) string {
	return "HOLDFAST_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// Variable returns the value of the environment variable that stands in for a flag.
func Variable(flag string) string {
	value := os.Getenv(variableOf(flag))
	if flag != "prefix" { // A trimmed prefix would select other locks than the same text does in a flag.
		value = cli.Clean(value)
	}
	cli.Hide(value)
	return value
}

var passwordVariable = regexp.MustCompile(`_(PASSWORD|PWD|AUTH|USER)$`)

// warnOfIgnored names the variables for passwords and certificates that have no effect on a. Ours are not
// used beside --store, since they may be meant for another server.
func (c *Config) warnOfIgnored(a Address) {
	for _, file := range c.Files.flags() {
		if *file.path == "" && Variable(file.name) != "" {
			cli.Warn("%s is ignored beside --store; pass --%s, or put the URL in %s", variableOf(file.name), file.name, cli.EnvStore)
		}
	}
	for variable := range strings.FieldsSeq("HOLDFAST_PASSWORD " + a.driver.variables) {
		password := passwordVariable.MatchString(variable) && a.Password+a.Query.Get("password") != ""
		if certificate := strings.HasSuffix(variable, "CERT") && c.Files.CA+c.Files.Cert != ""; os.Getenv(variable) != "" && !password && !certificate {
			cli.Warn(`%s is ignored for the store, which takes its URL, --password-file, --cacert and --cert`, variable)
		}
	}
}

// Open builds the store. It contacts no server, so each of its errors is one of usage.
func Open(c Config) (*Store, error) {
	typed := c
	if len(c.URLs) == 0 {
		if err := c.readEnvironment(); err != nil {
			return nil, err
		}
	}
	addresses, err := parseAll(c.URLs)
	if err != nil {
		return nil, fmt.Errorf("the store in the environment: %w", err)
	}
	d := addresses[0].driver
	for name, value := range map[string]*string{"prefix": &c.Prefix, "schema": &c.Schema} {
		switch {
		case *value == "":
		case name == d.namespace && *value == Variable(name):
			if err := cli.CheckVariable(variableOf(name), *value); err != nil {
				return nil, err
			}
		case name == d.namespace:
		case *value == Variable(name):
			cli.Warn("%s is ignored, since %s takes no --%s", variableOf(name), d.name, name)
			*value = ""
		case d.namespace == "":
			return nil, fmt.Errorf("%s takes no --%s; the path of its URL says where the locks are", d.name, name)
		default:
			return nil, fmt.Errorf("%s takes --%s, not --%s", d.name, d.namespace, name)
		}
	}
	secrets, err := c.Files.read()
	if err != nil {
		return nil, err
	}
	for i := range addresses {
		addresses[i].files = c.Files
		if err := secrets.addTo(&addresses[i]); err != nil {
			return nil, err
		}
		c.warnOfIgnored(addresses[i])
	}
	store, err := d.open(c, addresses)
	if err != nil {
		return nil, err
	}
	typed.Prefix, typed.Schema = c.Prefix, c.Schema // These are empty now if this store ignores them.
	typed.advise(d)
	return store, nil
}

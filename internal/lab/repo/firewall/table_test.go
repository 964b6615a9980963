package firewall_test

import "strings"

// row is one line of the import table: what a package may import besides the
// standard library, in code that is not test code.
type row struct {
	pkg string // below the module; "dir/..." for all below dir
	may string // own packages below the module, others by module; "..." as above
	why string
}

const (
	goRedis   = " github.com/redis/go-redis/v9"
	backoff   = " github.com/cenkalti/backoff/v4"
	testify   = " github.com/stretchr/testify"
	telemetry = " go.opentelemetry.io/otel go.opentelemetry.io/otel/metric go.opentelemetry.io/otel/trace"
	gRPC      = " google.golang.org/grpc google.golang.org/genproto/googleapis/rpc google.golang.org/protobuf"
	etcd      = " go.etcd.io/etcd/api/v3 go.etcd.io/etcd/client/v3 google.golang.org/grpc"
	system    = " golang.org/x/sys"
	shipped   = " internal/command/... internal/advice internal/kubeclient internal/runs internal/stack internal/timers"
)

// The first row that fits counts. Packages of rows may be missing, but no package
// may lack a row.
var table = []row{
	{".", "", "documentation and a tour for readers"},
	{"fence", "internal/grants", "a storage that checks tokens needs no lock and no store"},
	{"fence/sqlfence", "fence", "database/sql is the interface to every driver"},
	{"fence/redisfence", "guard fence internal/luatext" + goRedis, ""},
	{"retry", "internal/jitter internal/backoffmark internal/timers" + backoff, "one set of schedules, from outside"},

	{"guard", "guard/internal/... internal/advice internal/backoffmark internal/grants internal/runs internal/scope internal/spelling fence retry internal/untraced internal/optional internal/timers" + system, "closures know stores through Store alone; no client, no telemetry, no transport"},
	{"guard/internal/renew", "internal/jitter internal/untraced internal/stack internal/timers" + system, "it knows no store and no line"},
	{"guard/internal/health", "", "it judges times and knows no store"},
	{"guard/internal/collapse", "", "it judges times and knows no queue"},
	{"guard/internal/undo", "guard/internal/health internal/untraced internal/timers", "it repeats functions and knows no store"},
	{"guard/internal/jsonvalue", "", "it converts values and knows no lock"},
	{"internal/runs", "fence", "a stored format that guard writes and the tools read"},
	{"internal/backoffmark", backoff, "it knows the mark of backoff v5 without importing that"},
	{"internal/jitter", "", "it only draws random durations"},
	{"internal/stack", "", "it only sizes stacks"},
	{"internal/timers", "", "it only starts timers"},
	{"internal/luatext", "", "it only removes the comments of scripts"},
	{"internal/scope", "", "it only defines contexts, their keys, and errors to match"},
	{"internal/grants", "internal/scope", "it only keeps grants in a context"},
	{"internal/spelling", "", "it only converts text"},
	{"internal/pgdsn", "", "it only converts text, and knows no driver"},
	{"internal/optional", "fence", "it only defines interfaces"},
	{"internal/credential", "", "it only hashes text"},
	{"internal/httpadapter", "internal/scope", "it knows no framework and no lock"},
	{"internal/untraced", "", "it only marks contexts, so that no store builds OpenTelemetry"},
	{"internal/advice", "", "it words errors for Go programs and for the command"},
	{"guard/internal/keyspace", "", "it only defines how redlock compares its nodes"},
	{"guard/internal/mirror", "fence", "it only defines an operation of redlock's nodes"},
	{"guard/internal/recheck", "", "it only connects memstore to its Guards"},
	{"guard/internal/ticket", "", "it only defines how a waiter queues on redlock's nodes"},
	{"guard/internal/overlap", "", "it only lets a release offer the Guard a check for a second holder"},
	{"guard/internal/waiters", "", "it only lets a release report waiters to the Guard"},
	{"guard/internal/waitlimit", "", "it only tells a store the Guard's limit for a request"},
	{"guard/internal/storekit", "guard retry", "the rules of the contract; it knows no server"},
	{"guard/internal/safesql", "guard/internal/storekit", "it wraps any driver and knows no lock"},
	{"guard/internal/probe", "guard guard/internal/storekit", "it uses a store as a caller would"},
	{"guard/internal/record", "guard fence", "a pure state machine"},
	{"guard/internal/cas", "guard guard/internal/record fence internal/runs guard/internal/storekit internal/untraced internal/timers", "it knows no server"},
	{"guard/casstore", "guard guard/internal/cas guard/internal/record guard/internal/probe guard/internal/storekit fence internal/runs internal/optional", "it knows no server"},
	{"guard/zkstore", "guard guard/casstore github.com/go-zookeeper/zk", "it proves that the exported API is enough"},
	{"guard/mysqlstore", "internal/advice guard guard/internal/cas guard/internal/probe internal/runs guard/internal/storekit guard/internal/safesql internal/untraced internal/optional internal/timers", "database/sql is the interface to every driver"},
	{"guard/kubestore", "guard guard/casstore guard/internal/probe internal/kubeclient guard/internal/storekit internal/untraced internal/optional internal/timers", "net/http is the interface to client-go"},
	{"internal/kubeclient", "", "kubestore and the command share it"},
	{"guard/job", "internal/advice guard fence retry internal/runs github.com/robfig/cron/v3 internal/scope internal/untraced internal/timers", "a verb needs only the exported API of guard; the stored format is shared with OncePer"},
	{"guard/redlock", "internal/advice internal/stack guard guard/internal/keyspace guard/internal/probe guard/internal/mirror guard/internal/ticket fence internal/runs guard/internal/storekit internal/untraced internal/optional internal/timers", "one store made of several"},
	{"guard/memstore", "guard guard/internal/waiters guard/internal/recheck guard/internal/record guard/internal/probe guard/internal/mirror fence retry guard/internal/storekit internal/optional internal/timers" + system, "tests of users run with it and should build fast"},
	{"guard/redisstore", "internal/advice guard/internal/keyspace guard/internal/probe guard/internal/mirror guard/internal/ticket guard/internal/overlap guard/internal/waiters guard/internal/waitlimit guard fence guard/redisstore/internal/lane internal/luatext internal/runs guard/internal/storekit internal/untraced internal/optional internal/timers" + goRedis, ""},
	{"guard/redisstore/internal/lane", "guard/internal/storekit internal/untraced internal/stack internal/timers" + goRedis + goRedis + "/maintnotifications", ""},
	{"guard/pgstore", "internal/pgdsn internal/advice guard guard/internal/probe fence internal/runs guard/internal/storekit guard/internal/safesql internal/untraced internal/optional internal/timers", "database/sql is the interface to every driver"},
	{"guard/etcdstore", "guard fence guard/etcdstore/internal/leader guard/internal/probe guard/internal/storekit internal/runs internal/untraced" + etcd, "a release freezes the internal names that it uses"},
	{"guard/etcdstore/cmd/holdfast", "guard guard/etcdstore guard/etcdstore/internal/leader internal/command/app internal/command/stores go.uber.org/zap" + etcd, "see etcdstore"},
	{"guard/etcdstore/internal/etcdtest", "internal/testenv/..." + etcd + testify, "test code"},
	{"guard/etcdstore/internal/leader", etcd, "the store and the command's login share it"},
	{"guard/guardtest", "guard guard/casstore guard/internal/cas guard/internal/record guard/internal/storekit guard/job fence retry internal/timers" + testify, "the one public package for test code"},

	{"otelx", "guard fence internal/untraced" + telemetry, "the API only: choosing an SDK is the application's part"},
	{"middleware/httpguard", "guard fence retry internal/credential internal/grants internal/httpadapter internal/scope internal/spelling", "an HTTP service must not build gRPC"},
	{"middleware/ginguard", "guard middleware/httpguard internal/httpadapter github.com/gin-gonic/gin", "the rules stay in httpguard; a release freezes the internal names that it uses"},
	{"middleware/echoguard", "guard middleware/httpguard middleware/echoguard/internal/adapter github.com/labstack/echo/v5", "a service on echo 5 must not build echo 4"},
	{"middleware/echoguard/echo4guard", "guard middleware/httpguard middleware/echoguard/internal/adapter github.com/labstack/echo/v4", "a service on echo 4 must not build echo 5"},
	{"middleware/echoguard/internal/adapter", "guard middleware/httpguard internal/httpadapter", "see ginguard"},
	{"middleware/lockpage", "guard guard/job fence internal/runs internal/scope github.com/robfig/cron/v3 internal/untraced internal/optional", "see httpguard"},
	{"middleware/grpcguard", "guard fence internal/credential internal/scope" + gRPC, ""},

	{"internal/command/clitest", "internal/..." + goRedis + testify, "test code"},
	{"internal/command/demo", "fence/... guard/... internal/optional middleware/lockpage golang.org/x/term" + shipped + goRedis, "it shows the page"},
	{"internal/command/stores", "internal/advice fence guard/... retry internal/command/cli internal/kubeclient internal/pgdsn github.com/jackc/pgx/v5 github.com/go-sql-driver/mysql golang.org/x/text internal/optional" + goRedis, "the one package that chooses drivers"},
	{"internal/command/...", "fence/... guard/... retry golang.org/x/sync golang.org/x/term" + shipped + goRedis + system, ""},
	{"cmd/...", "internal/command/app", "guard/etcdstore builds the same command"},

	{"internal/etcdbin", "", "a released etcdstore imports it"},
	{"internal/testenv/...", "fence/... guard/... retry internal/testenv/... internal/etcdbin github.com/jackc/pgx/v5" + shipped + goRedis + testify + system, "tests run on it"},
}

// brings tells which modules a module is known to bring into a build, and whether it brings the package testing. One that
// is missing here has come with an upgrade, and users would notice it first.
var brings = map[string]string{
	"github.com/gin-gonic/gin": "github.com/gabriel-vasile/mimetype github.com/gin-contrib/sse github.com/go-playground/locales " +
		"github.com/go-playground/universal-translator github.com/go-playground/validator/v10 github.com/goccy/go-yaml github.com/leodido/go-urn " +
		"github.com/mattn/go-isatty github.com/pelletier/go-toml/v2 github.com/quic-go/qpack github.com/quic-go/quic-go github.com/ugorji/go/codec " +
		"go.mongodb.org/mongo-driver/v2 golang.org/x/crypto golang.org/x/net golang.org/x/sys golang.org/x/text google.golang.org/protobuf testing",
	"github.com/labstack/echo/v4": "github.com/labstack/gommon github.com/mattn/go-colorable github.com/mattn/go-isatty " +
		"github.com/valyala/bytebufferpool github.com/valyala/fasttemplate golang.org/x/crypto golang.org/x/net golang.org/x/sys golang.org/x/text",
	"github.com/go-sql-driver/mysql": "filippo.io/edwards25519",
	"github.com/jackc/pgx/v5":        "github.com/jackc/pgpassfile github.com/jackc/pgservicefile github.com/jackc/puddle/v2 golang.org/x/sync golang.org/x/text",
	"github.com/redis/go-redis/v9":   "github.com/cespare/xxhash/v2 go.uber.org/atomic golang.org/x/sys",
	"github.com/stretchr/testify":    "go.yaml.in/yaml/v3",
	"go.opentelemetry.io/otel":       "github.com/cespare/xxhash/v2 github.com/go-logr/logr github.com/go-logr/stdr go.opentelemetry.io/auto/sdk go.opentelemetry.io/otel/log",
	"go.etcd.io/etcd/client/v3": "go.etcd.io/etcd/client/pkg/v3 github.com/coreos/go-semver github.com/coreos/go-systemd/v22 github.com/golang/protobuf " +
		"github.com/grpc-ecosystem/grpc-gateway/v2 go.uber.org/multierr go.uber.org/zap google.golang.org/genproto/googleapis/api " +
		"google.golang.org/genproto/googleapis/rpc google.golang.org/protobuf",
	"google.golang.org/grpc": "golang.org/x/net golang.org/x/sys golang.org/x/text",
}

// mayTest reports whether a package may use the package testing outside its tests.
func mayTest(pkg string) bool {
	if strings.HasPrefix(pkg, "internal/command/") {
		return pkg == "internal/command/clitest"
	}
	return pkg == "guard/guardtest" || pkg == "guard/etcdstore/internal/etcdtest" || strings.HasPrefix(pkg, "internal/testenv/")
}

module github.com/holdfast-go/holdfast

go 1.26.0

// These are the oldest releases that will do, because each becomes a minimum for every user.
// A release without a comment is the one that gRPC or OpenTelemetry requires.
// .ci/newest.sh tests the newest releases.
require (
	// 4.3 has the options of NewExponentialBackOff, which users copy from its documentation.
	github.com/cenkalti/backoff/v4 v4.3.0
	// Only the command imports this driver. mysqlstore is tested with this release.
	github.com/go-sql-driver/mysql v1.9.3
	// Only the command imports pgx. 5.13 is the first release without GHSA-w9rp-vfrh-q8vv.
	github.com/jackc/pgx/v5 v5.13.0
	// Before 9.19 the client ignores NoRetry and sends a script again when its reply is lost, so a
	// fenced write can run twice. Before 9.22 AddHook, which redisstore.New calls, is a data race
	// on a client that is in use.
	github.com/redis/go-redis/v9 v9.22.0
	// This is the newest release. It has no dependencies.
	github.com/robfig/cron/v3 v3.0.1
	github.com/stretchr/testify v1.11.1
	// 1.44 fixes CVE-2026-41178, and 1.45 fixes CVE-2026-81870. These modules are released together.
	go.opentelemetry.io/otel v1.45.0
	go.opentelemetry.io/otel/metric v1.45.0
	// Only tests import the SDK, so GHSA-g3pw-h497-xqr9 (malformed settings are logged; fixed in
	// 1.48) reaches no program through holdfast.
	go.opentelemetry.io/otel/sdk v1.45.0
	go.opentelemetry.io/otel/sdk/metric v1.45.0
	go.opentelemetry.io/otel/trace v1.45.0
	// x/net requires these releases of x/sys, x/term and x/text, and x/text that of x/sync.
	golang.org/x/sync v0.23.0
	golang.org/x/sys v0.48.0
	golang.org/x/term v0.46.0
	golang.org/x/text v0.42.0
	google.golang.org/genproto/googleapis/rpc v0.0.0-20260526163538-3dc84a4a5aaa
	// 1.83.2 is the first release without CVE-2026-84303, CVE-2026-84304 and CVE-2026-84445.
	google.golang.org/grpc v1.83.2
	google.golang.org/protobuf v1.36.11
)

require (
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
	github.com/davecgh/go-spew v1.1.1 // indirect
	github.com/go-logr/logr v1.4.4 // indirect
	github.com/go-logr/stdr v1.2.2 // indirect
	github.com/google/uuid v1.6.0 // indirect
	github.com/pmezard/go-difflib v1.0.0 // indirect
	go.opentelemetry.io/auto/sdk v1.2.1 // indirect
	go.uber.org/atomic v1.11.0 // indirect
	// 0.60 has security fixes for HTTP/2 (go.dev/issue/81115).
	golang.org/x/net v0.60.0 // indirect
	gopkg.in/yaml.v3 v3.0.1 // indirect
)

require (
	filippo.io/edwards25519 v1.1.0 // indirect
	github.com/jackc/pgpassfile v1.0.0 // indirect
	github.com/jackc/pgservicefile v0.0.0-20240606120523-5a60cdf6a761 // indirect
	github.com/jackc/puddle/v2 v2.2.3 // indirect
)

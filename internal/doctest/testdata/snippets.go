// Package snippets declares what the Go snippets in the Markdown files take for granted.
package snippets

import (
	"context"
	"database/sql"
	"net/http"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"go.opentelemetry.io/otel/sdk/trace"
	"google.golang.org/grpc"

	"github.com/holdfast-go/holdfast/fence/sqlfence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/casstore"
)

var (
	ctx           context.Context
	err           error
	store         guard.Store
	locks, orders *guard.Guard
	rdb           *redis.Client
	db            *sql.DB
	mux, debugMux *http.ServeMux
	payHandler    http.Handler
	saveCart      http.Handler
	w             http.ResponseWriter
	req           *http.Request
	exporter      trace.SpanExporter
	server        *http.Server
	errLowBalance error
	databaseURL   string
	backend       casstore.Backend
	fences        *sqlfence.Fence

	work, reconcile func(context.Context) error

	payInvoice       func(context.Context, *sql.Tx) error
	moveMoney        func(ctx context.Context, tx *sql.Tx, from, to string, cents int64) error
	once             func(http.Handler) http.Handler
	bill             func(ctx context.Context, invoice string) error
	reportFor        func(ctx context.Context, due time.Time) error
	sumCart          func(context.Context) (int, error)
	fetchRate        func(context.Context) (float64, error)
	consume          func(ctx context.Context, offset int64) (int64, error)
	registerServices func(*grpc.Server)
	connectBackend   func(*testing.T) casstore.Backend
)

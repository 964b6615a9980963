package contest

import (
	"context"
	"net/http"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"
)

// The routes of W15 have these parts, which the middlewares read.
const (
	OrderWildcard = "id"        // It is the part of the path that names the lock.
	CallerHeader  = "X-User-Id" // It names the owner of an idempotency key.
	KeyHeader     = "Idempotency-Key"
)

const (
	routeWait   = 5 * time.Second // A request waits this long for its lock, as it does by default in httpguard.
	responseTTL = 24 * time.Hour
)

// RouteLocker is a Session that has its own middleware for a locked route.
type RouteLocker interface {
	LockRoute(next http.Handler) http.Handler
}

// Deduplicator is a Session that has a middleware for idempotency keys.
type Deduplicator interface {
	Deduplicate(next http.Handler) http.Handler
}

// LockRoute runs next under the lock of the request's order, as a user of the library would. If the library has no
// middleware, it gets the usual hand-written one, which has one span and no metrics.
func LockRoute(s Session, env Env, next http.Handler) http.Handler {
	if own, ok := s.(RouteLocker); ok {
		return own.LockRoute(next)
	}
	tracer := env.Tracers.Tracer("by hand")
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := "lock:order/" + r.PathValue(OrderWildcard)
		ctx, span := tracer.Start(r.Context(), "lock order", trace.WithAttributes(attribute.String("lock.name", name)))
		defer span.End()
		limited, cancel := context.WithTimeout(ctx, routeWait)
		defer cancel() // rueidislock would release the lock if this context ended earlier.
		lease, err := s.Acquire(limited, name)
		if err != nil {
			http.Error(w, err.Error(), http.StatusConflict)
			return
		}
		defer func() { _ = lease.Release(context.WithoutCancel(ctx)) }()
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}

func bare() Contestant {
	return Contestant{
		Name: "bare", About: "no middleware: only the HTTP client, the server and its span", In: "w15",
		Open: func(context.Context, Env) (Session, error) { return bareSession{}, nil },
	}
}

// bareSession shows how much of a request's cost is not the middleware's. It locks nothing.
type bareSession struct{}

func (s bareSession) Acquire(context.Context, string) (Lease, error) { return s, nil }
func (bareSession) Release(context.Context) error                    { return nil }
func (bareSession) Close() error                                     { return nil }
func (bareSession) LockRoute(next http.Handler) http.Handler         { return next }
func (bareSession) Deduplicate(next http.Handler) http.Handler       { return next }

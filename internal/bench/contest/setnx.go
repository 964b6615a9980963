package contest

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"maps"
	"net/http"

	"github.com/redis/go-redis/v9"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"
)

func setnx() Contestant {
	return Contestant{
		Name: "setnx", About: "the usual middleware for idempotency keys: SET NX claims the key, and SET stores the response", In: "w15",
		Open: func(ctx context.Context, env Env) (Session, error) {
			rdb := client(env.Addrs[0])
			floor, err := openFloor(ctx, env, rdb, rdb)
			return &setnxSession{floor, rdb, env.Tracers.Tracer("by hand")}, err
		},
	}
}

// setnxSession is the floor with a middleware for idempotency keys.
type setnxSession struct {
	Session

	rdb    *redis.Client
	tracer trace.Tracer
}

// Deduplicate cannot tell a first request that has crashed from one that is still running.
func (s *setnxSession) Deduplicate(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		key := "payment:" + r.Header.Get(CallerHeader) + ":" + r.Header.Get(KeyHeader)
		ctx, span := s.tracer.Start(context.WithoutCancel(r.Context()), "idempotency", trace.WithAttributes(attribute.String("key", key)))
		defer span.End()
		body, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		r = r.WithContext(ctx)
		r.Body = io.NopCloser(bytes.NewReader(body))
		sum := sha256.Sum256(append([]byte(r.Method+r.RequestURI), body...))
		response, err := s.runOnce(key, hex.EncodeToString(sum[:]), next, r)
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		maps.Copy(w.Header(), response.Headers)
		w.WriteHeader(response.Status)
		_, _ = w.Write(response.Body)
	})
}

func (s *setnxSession) runOnce(key, fingerprint string, next http.Handler, r *http.Request) (*storedResponse, error) {
	ctx := r.Context()
	first, err := s.rdb.SetNX(ctx, key, "{}", responseTTL).Result()
	if err != nil {
		return nil, err
	}
	if !first {
		return s.earlier(ctx, key, fingerprint)
	}
	response := &storedResponse{Fingerprint: fingerprint, Status: http.StatusOK, Headers: http.Header{}}
	next.ServeHTTP(response, r)
	text, err := json.Marshal(response)
	if err != nil {
		return nil, err
	}
	return response, s.rdb.Set(ctx, key, text, responseTTL).Err()
}

// earlier returns the first response, or a 409 if there is none yet or if it belongs to another request.
func (s *setnxSession) earlier(ctx context.Context, key, fingerprint string) (*storedResponse, error) {
	text, err := s.rdb.Get(ctx, key).Bytes()
	if err != nil {
		return nil, err
	}
	var response storedResponse
	if err := json.Unmarshal(text, &response); err != nil {
		return nil, err
	}
	if response.Fingerprint != fingerprint {
		return &storedResponse{Status: http.StatusConflict}, nil
	}
	return &response, nil
}

// storedResponse is the value of a key, and the ResponseWriter that records it.
type storedResponse struct {
	Fingerprint string      `json:"fingerprint"`
	Status      int         `json:"status"`
	Headers     http.Header `json:"headers"`
	Body        []byte      `json:"body"`
}

func (r *storedResponse) Header() http.Header    { return r.Headers }
func (r *storedResponse) WriteHeader(status int) { r.Status = status }

func (r *storedResponse) Write(p []byte) (int, error) {
	r.Body = append(r.Body, p...)
	return len(p), nil
}

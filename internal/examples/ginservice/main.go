// This service on gin has a locked, idempotent route with tracing, and lets its requests finish on SIGTERM.
package main

import (
	"context"
	"errors"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/gin-contrib/gzip"
	"github.com/gin-gonic/gin"
	"github.com/redis/go-redis/v9"
	"go.opentelemetry.io/contrib/instrumentation/github.com/gin-gonic/gin/otelgin"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/exporters/stdout/stdouttrace"
	"go.opentelemetry.io/otel/sdk/trace"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/middleware/ginguard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
	"github.com/holdfast-go/holdfast/otelx"
	"github.com/holdfast-go/holdfast/retry"
)

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	exporter, err := stdouttrace.New()
	if err != nil {
		return err
	}
	provider := trace.NewTracerProvider(trace.WithBatcher(exporter))
	defer provider.Shutdown(context.Background()) //nolint:errcheck // The program is ending.
	otel.SetTracerProvider(provider)

	client := redis.NewClient(&redis.Options{Addr: os.Getenv("REDIS_ADDR")})
	defer client.Close() // The releases need it until the end.
	store, err := redisstore.New(client)
	if err != nil {
		return err
	}
	locks, err := guard.New(store, guard.Observe(otelx.New()))
	if err != nil {
		return err
	}
	if err := locks.Check(context.Background()); retry.IsPermanent(err) {
		return err // The store is unfit for locks, or refuses the login.
	} else if err != nil {
		log.Print(err) // The store is unavailable for now, which must not keep the service from starting.
	}
	router := newRouter(locks, gin.Accounts{os.Getenv("SHOP_USER"): os.Getenv("SHOP_PASSWORD")})
	return serve(locks, &http.Server{Addr: os.Getenv("HTTP_ADDR"), Handler: router, ReadHeaderTimeout: 5 * time.Second})
}

func newRouter(locks *guard.Guard, accounts gin.Accounts) *gin.Engine {
	router := gin.New()
	router.Use(otelgin.Middleware("shop"), gin.Logger())
	router.Use(ginguard.Track(locks), gzip.Gzip(gzip.DefaultCompression), gin.Recovery(), answerErrors)
	router.Use(gin.BasicAuth(accounts))

	caller := ginguard.Key(func(c *gin.Context) ([]string, error) { return []string{c.GetString(gin.AuthUserKey)}, nil })
	once := ginguard.Idempotent(locks.Class("payment"), caller, 24*time.Hour)
	lock := ginguard.New(locks.Class("order"), httpguard.Int("id"))
	// With answerErrors after Idempotent too, the answer to a declined card is stored and replayed.
	router.POST("/orders/:id/pay", once, answerErrors, lock, pay)
	return router
}

func pay(c *gin.Context) {
	if err := charge(c.Request.Context(), c.Query("card")); err != nil {
		_ = c.Error(err)
		return
	}
	c.JSON(http.StatusCreated, gin.H{"paid": true})
}

func answerErrors(c *gin.Context) {
	c.Next()
	failure := c.Errors.Last()
	if failure == nil || c.Writer.Written() {
		return
	}
	if errors.Is(failure, errDeclined) {
		c.JSON(http.StatusPaymentRequired, gin.H{"error": "card declined"})
		return
	}
	httpguard.Error(c.Writer, c.Request, failure.Err)
}

func serve(locks *guard.Guard, server *http.Server) error {
	stopping, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	select {
	case err := <-failed:
		return err
	case <-stopping.Done():
	}
	drain, cancel := context.WithTimeout(context.Background(), 25*time.Second)
	defer cancel()
	return locks.ShutdownWith(drain, server.Shutdown)
}

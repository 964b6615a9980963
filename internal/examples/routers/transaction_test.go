package routers_test

import (
	"context"
	"database/sql"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gin-gonic/gin"
	_ "github.com/jackc/pgx/v5/stdlib"
	echo5 "github.com/labstack/echo/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence/sqlfence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
	"github.com/holdfast-go/holdfast/middleware/echoguard"
	"github.com/holdfast-go/holdfast/middleware/ginguard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// A transactionRouter mounts pay under a lock. It installs onRouter for all routes, and afterLock on that route.
type transactionRouter func(locks *guard.Guard, onRouter, afterLock wrapper, pay http.HandlerFunc) http.Handler

var transactionRouters = map[string]transactionRouter{
	"net/http": inManualsOrder("net/http"),
	"chi":      inManualsOrder("chi"),
	"gin": func(locks *guard.Guard, onRouter, afterLock wrapper, pay http.HandlerFunc) http.Handler {
		router := gin.New()
		router.Use(ginguard.Track(locks), forGin(onRouter))
		router.POST("/orders/:id/pay", ginguard.New(locks.Class("order"), httpguard.Int("id")), forGin(afterLock), gin.WrapF(pay))
		return router
	},
	"echo": func(locks *guard.Guard, onRouter, afterLock wrapper, pay http.HandlerFunc) http.Handler {
		router := echo5.New()
		router.Use(echoguard.Track(locks), echo5.WrapMiddleware(onRouter))
		lock := echoguard.New(locks.Class("order"), httpguard.Int("id"))
		router.POST("/orders/:id/pay", echo5.WrapHandler(pay), lock, echo5.WrapMiddleware(afterLock))
		return router
	},
}

func inManualsOrder(router string) transactionRouter {
	return func(locks *guard.Guard, onRouter, afterLock wrapper, pay http.HandlerFunc) http.Handler {
		return onRouter(orders[router](locks, leftOut, byID(locks.Class("order")), afterLock, pay))
	}
}

func forGin(middleware wrapper) gin.HandlerFunc {
	return func(c *gin.Context) {
		middleware(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			c.Request = r
			c.Next()
		})).ServeHTTP(c.Writer, c.Request)
	}
}

// Two replicas add 1 to a balance each. The second request arrives when the first is about to commit, and that commit
// is delayed until the second can go no further.
func TestATransactionLosesNoUpdateIfItIsInsideTheLockOrFenced(t *testing.T) {
	fences, err := sqlfence.New(sqlfence.Postgres, "holdfast_fence")
	require.NoError(t, err)
	db := sqltest.Open(t, "pgx", postgres.Start(t), fences.Schema(), "CREATE TABLE account AS SELECT 0 AS balance")

	for name, router := range transactionRouters {
		for _, tc := range []struct {
			order       string
			outsideLock bool
			fences      *sqlfence.Fence
			want        int
		}{
			{order: "inside the lock", want: 2},
			{order: "outside the lock and fenced", outsideLock: true, fences: fences, want: 2},
			{order: "outside the lock, as the control", outsideLock: true, want: 1},
		} {
			t.Run(name+"/"+tc.order, func(t *testing.T) {
				_, err := db.ExecContext(t.Context(), "UPDATE account SET balance = 0; TRUNCATE holdfast_fence")
				require.NoError(t, err)
				b, store := &bank{t: t, db: db, fences: tc.fences}, memstore.New()
				onRouter, afterLock := leftOut, b.transaction
				if tc.outsideLock {
					onRouter, afterLock = afterLock, onRouter
				}

				var requests sync.WaitGroup
				postToNewReplica := func() {
					locks, err := guard.New(store, guard.Observe(b))
					if !assert.NoError(t, err) {
						return
					}
					w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/orders/42/pay", nil)
					router(locks, onRouter, afterLock, b.deposit).ServeHTTP(w, r)
					assert.Equal(t, http.StatusCreated, w.Code)
					assert.NoError(t, locks.Close(t.Context()))
				}
				b.beforeFirstCommit = func() {
					requests.Go(postToNewReplica)
					assert.Eventually(t, b.hasBlockedRequest, time.Minute, time.Millisecond)
				}
				postToNewReplica()
				requests.Wait()

				var balance int
				require.NoError(t, db.QueryRowContext(t.Context(), "SELECT balance FROM account").Scan(&balance))
				assert.Equal(t, tc.want, balance)
			})
		}
	}
}

// bank has a middleware that gives each request a transaction, and a handler that uses it. It observes the locks too.
type bank struct {
	t      *testing.T
	db     *sql.DB
	fences *sqlfence.Fence // nil if the handler does not fence

	beforeFirstCommit func()
	commits           atomic.Int32
	waitsForHolder    atomic.Bool
}

type txKey struct{}

func (b *bank) transaction(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		tx, err := b.db.BeginTx(r.Context(), nil)
		if !assert.NoError(b.t, err) {
			return
		}
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), txKey{}, tx)))
		if b.commits.Add(1) == 1 {
			b.beforeFirstCommit()
		}
		assert.NoError(b.t, tx.Commit())
	})
}

func (b *bank) deposit(w http.ResponseWriter, r *http.Request) {
	ctx := r.Context()
	tx, _ := ctx.Value(txKey{}).(*sql.Tx)
	if b.fences != nil {
		assert.NoError(b.t, b.fences.Raise(ctx, tx))
	}
	var balance int
	assert.NoError(b.t, tx.QueryRowContext(ctx, "SELECT balance FROM account").Scan(&balance))
	_, err := tx.ExecContext(ctx, "UPDATE account SET balance = $1", balance+1)
	assert.NoError(b.t, err)
	w.WriteHeader(http.StatusCreated)
}

// hasBlockedRequest reports whether a request waits for the holder of its lock, or for a row in PostgreSQL.
func (b *bank) hasBlockedRequest() bool {
	var waitsForRow bool
	err := b.db.QueryRowContext(b.t.Context(), "SELECT EXISTS (SELECT FROM pg_locks WHERE NOT granted)").Scan(&waitsForRow)
	assert.NoError(b.t, err)
	return waitsForRow || b.waitsForHolder.Load()
}

func (*bank) Begin(ctx context.Context, _ guard.Call) context.Context { return ctx }

func (b *bank) Event(_ context.Context, e guard.Event) {
	if e.Kind == guard.Waiting {
		b.waitsForHolder.Store(true)
	}
}

func (*bank) End(context.Context, guard.Outcome) {}

package ginlock_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/examples/ginlock"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// The handler finishes just after its deadline and says so. gin itself cannot tell that from silence.
func TestAnExplicit200IsTheHandlersChoice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, status := range []int{http.StatusCreated, http.StatusOK} {
			locks, err := guard.New(memstore.New())
			require.NoError(t, err)
			once, router := httpguard.Idempotent(locks, httpguard.Header("User"), time.Hour), gin.New()
			router.POST("/", ginlock.On(once), func(c *gin.Context) {
				time.Sleep(2 * time.Second)
				c.Status(status)
			})
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			r, w := httptest.NewRequestWithContext(ctx, http.MethodPost, "/", http.NoBody), httptest.NewRecorder()
			r.Header = http.Header{"User": {"ann"}, "Idempotency-Key": {"k"}}
			router.ServeHTTP(w, r)
			cancel()
			assert.Equal(t, status, w.Code)
		}
	})
}

func TestHalfABodyWithoutAStatusIsNoSuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks, err := guard.New(memstore.New())
		require.NoError(t, err)
		router := gin.New()
		router.POST("/:id", ginlock.On(httpguard.New(locks, httpguard.Int("id"))), func(c *gin.Context) {
			c.SSEvent("paid", 1)
			<-c.Request.Context().Done()
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		w := httptest.NewRecorder()
		router.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodPost, "/42", http.NoBody))
		assert.Equal(t, http.StatusInternalServerError, w.Code)
	})
}

// hungUp is the connection of a client that has left.
type hungUp struct{ *httptest.ResponseRecorder }

func (hungUp) CloseNotify() <-chan bool {
	left := make(chan bool)
	close(left)
	return left
}

func TestOnlyAnIdempotentStreamOutlastsItsClient(t *testing.T) {
	locks, err := guard.New(memstore.New())
	require.NoError(t, err)
	user := httpguard.Header("User")
	for want, lock := range map[int]func(http.Handler) http.Handler{0: httpguard.New(locks, user), 5: httpguard.Idempotent(locks, user, time.Hour)} {
		router, rows := gin.New(), 0
		router.POST("/", ginlock.On(lock), func(c *gin.Context) {
			c.Stream(func(io.Writer) bool { rows++; return rows < 5 })
		})
		r := httptest.NewRequest(http.MethodPost, "/", http.NoBody)
		r.Header = http.Header{"User": {"ann"}, "Idempotency-Key": {"k"}}
		router.ServeHTTP(hungUp{httptest.NewRecorder()}, r)
		assert.Equal(t, want, rows)
	}
}

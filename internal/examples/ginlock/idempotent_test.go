package ginlock_test

import (
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/examples/ginlock"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

func TestAHundredRepeatsOverThreeReplicasOnRedisGetOneResponse(t *testing.T) {
	server := redistest.Start(t)
	var runs atomic.Int32
	var replicas [3]*gin.Engine
	for i := range replicas {
		store, err := redisstore.New(server.Client(t))
		require.NoError(t, err)
		locks, err := guard.New(store)
		require.NoError(t, err)
		replicas[i] = gin.New()
		replicas[i].POST("/", ginlock.On(httpguard.Idempotent(locks, httpguard.Header("User"), time.Hour)), func(c *gin.Context) {
			runs.Add(1)
			c.Header("Location", "/receipt")
			c.Status(http.StatusCreated)
		})
	}
	var clients sync.WaitGroup
	for i := range 100 {
		clients.Go(func() {
			assert.Eventually(t, func() bool {
				r, w := httptest.NewRequest(http.MethodPost, "/", http.NoBody), httptest.NewRecorder()
				r.Header = http.Header{"User": {"ann"}, "Idempotency-Key": {"k"}}
				if replicas[i%3].ServeHTTP(w, r); w.Header().Get("Retry-After") != "" {
					return false
				}
				assert.Equal(t, http.StatusCreated, w.Code)
				assert.Equal(t, "/receipt", w.Header().Get("Location"))
				return true
			}, time.Minute, 50*time.Millisecond)
		})
	}
	clients.Wait()
	assert.EqualValues(t, 1, runs.Load())
}

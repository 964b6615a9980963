package ginlock_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/examples/ginlock"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

func Example() {
	locks, _ := guard.New(memstore.New())
	lock := httpguard.New(locks.Class("order", guard.RunToCompletion(time.Minute)), httpguard.Int("id"))

	gin.SetMode(gin.ReleaseMode)
	g := gin.New()
	g.POST("/orders/:id/pay", ginlock.On(lock), func(c *gin.Context) {
		grant, _ := fence.Require(c.Request.Context())
		c.String(http.StatusOK, "under "+grant.Name)
	})

	w := httptest.NewRecorder()
	g.ServeHTTP(w, httptest.NewRequestWithContext(context.Background(), http.MethodPost, "/orders/042/pay", nil))
	fmt.Println(w.Code, w.Body)
	// Output: 200 under order/42
}

// gin sets the status before the headers.
func TestALostLeaseIsNoSuccessWhateverGinWrites(t *testing.T) {
	for name, tc := range map[string]struct {
		write  func(*gin.Context)
		status int // 0: the response breaks off
	}{
		"status only": {func(c *gin.Context) { c.Status(http.StatusNoContent) }, 500},
		"JSON":        {func(c *gin.Context) { c.JSON(http.StatusOK, gin.H{"paid": true}) }, 500},
		"a file": {func(c *gin.Context) {
			c.DataFromReader(http.StatusOK, 9000, "text/plain", strings.NewReader(strings.Repeat("x", 9000)), nil)
		}, 500},
		"an event": {func(c *gin.Context) { c.SSEvent("paid", true); c.Writer.Flush() }, 0},
		"an abort": {func(c *gin.Context) { c.AbortWithStatus(http.StatusConflict) }, 500},
	} {
		t.Run(name, func(t *testing.T) {
			locks, err := guard.New(memstore.New(), guard.MaxHold(250*time.Millisecond))
			require.NoError(t, err)
			gin.SetMode(gin.ReleaseMode)
			g := gin.New()
			g.Use(gin.RecoveryWithWriter(nil))
			g.GET("/orders/:id", ginlock.On(httpguard.New(locks, httpguard.Int("id"))), func(c *gin.Context) {
				tc.write(c)
				<-c.Request.Context().Done()
			})
			s := httptest.NewServer(g)
			defer s.Close()
			status := 0
			if resp, err := s.Client().Get(s.URL + "/orders/42"); err == nil {
				if _, err := io.Copy(io.Discard, resp.Body); err == nil {
					status = resp.StatusCode
				}
				_ = resp.Body.Close()
			}
			assert.Equal(t, tc.status, status)
		})
	}
}

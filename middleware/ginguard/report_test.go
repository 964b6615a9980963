package ginguard_test

import (
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/middleware/ginguard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// A declined card that a middleware outside answers must not wake anybody, unless a client is then told "lost".
func TestAnErrorThatIsAnsweredOutsideIsReportedOnlyWithItsFirstRepeat(t *testing.T) {
	var log strings.Builder
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	router := gin.New()
	router.Use(func(c *gin.Context) {
		c.Next()
		if !c.Writer.Written() {
			c.String(http.StatusPaymentRequired, "declined")
		}
	})
	once := ginguard.Idempotent(newLocks(t), httpguard.Header("User"), time.Hour)
	router.POST("/orders/:id/pay", once, func(c *gin.Context) { _ = c.Error(errors.New("declined")) })
	pay := func() int {
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/orders/42/pay", http.NoBody)
		r.Header.Set("User", "ann")
		r.Header.Set("Idempotency-Key", "k")
		router.ServeHTTP(w, r)
		return w.Code
	}

	assert.Equal(t, http.StatusPaymentRequired, pay())
	assert.Empty(t, log.String())
	for range 2 {
		assert.Equal(t, http.StatusInternalServerError, pay())
		assert.Equal(t, 1, strings.Count(log.String(), "\n"))
		assert.Contains(t, log.String(), `route="POST /orders/:id/pay" idempotency_key=k`)
	}
}

package echolock_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/labstack/echo/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/examples/echolock"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

func TestOnlyAChosenStatusOutlastsTheDeadline(t *testing.T) {
	for want, write := range map[int]echo.HandlerFunc{
		http.StatusOK:                  func(c echo.Context) error { return c.JSON(http.StatusOK, "whole") },
		http.StatusInternalServerError: func(c echo.Context) error { _, err := c.Response().Write([]byte("half")); return err },
	} {
		synctest.Test(t, func(t *testing.T) {
			locks, err := guard.New(memstore.New())
			require.NoError(t, err)
			router := echo.New()
			router.Use(echolock.On(httpguard.Track(locks)))
			router.POST("/:id", func(c echo.Context) error {
				defer time.Sleep(time.Minute)
				return write(c)
			}, echolock.On(httpguard.New(locks, httpguard.Int("id"))))
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			w := httptest.NewRecorder()
			router.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodPost, "/42", http.NoBody))
			assert.Equal(t, want, w.Code)
		})
	}
}

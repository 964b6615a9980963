package echolock_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/labstack/echo/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/examples/echolock"
	"github.com/holdfast-go/holdfast/middleware/echoguard/echo4guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

func TestAProgramCanReplaceTheCopiedAdapterOneMiddlewareAtATime(t *testing.T) {
	locks, err := guard.New(memstore.New())
	require.NoError(t, err)
	id := httpguard.Int("id")
	for name, chain := range map[string][]echo.MiddlewareFunc{
		"the copy outside": {echolock.On(httpguard.Track(locks)), echo4guard.New(locks, id)},
		"the copy inside":  {echo4guard.Track(locks), echolock.On(httpguard.New(locks, id))},
	} {
		router := echo.New()
		router.POST("/:id", func(c echo.Context) error {
			_, err := io.WriteString(c.Response(), "paid")
			return err
		}, chain...)
		w := httptest.NewRecorder()
		router.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/42", http.NoBody))
		assert.Equal(t, http.StatusOK, w.Code, name)
		assert.Equal(t, "paid", w.Body.String(), name)
	}
}

package routers_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

func TestAWebSocketHoldsTheLockBehindEveryRouter(t *testing.T) {
	for name, route := range routers {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			locks, err := guard.New(memstore.New())
			require.NoError(t, err)
			server := httptest.NewServer(route(locks, func(w http.ResponseWriter, r *http.Request) {
				conn, err := websocket.Accept(w, r, nil)
				if !assert.NoError(t, err) {
					return
				}
				defer conn.CloseNow()
				assert.NoError(t, conn.Write(r.Context(), websocket.MessageText, []byte("hello\n")))
				<-conn.CloseRead(r.Context()).Done()
			}))
			defer server.Close()

			conn, _, err := websocket.Dial(ctx, server.URL+"/orders/42", nil) //nolint:bodyclose // The connection owns the body.
			require.NoError(t, err)
			defer conn.CloseNow()
			_, message, err := conn.Read(ctx)
			require.NoError(t, err)
			assert.Equal(t, "hello\n", string(message))
			assert.ErrorIs(t, guard.Do(ctx, locks.Name("42").Wait(0), context.Cause), guard.ErrHeld)
			require.NoError(t, conn.CloseNow())
			assert.NoError(t, guard.Do(ctx, locks.Name("42"), context.Cause))
		})
	}
}

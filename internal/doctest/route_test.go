package doctest_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// A route sends its commands one after the other, so each of them is a round trip.
func TestPerformanceStatesTheRoundTripsOfARoute(t *testing.T) {
	proxy := redistest.NewProxy(t, redistest.Start(t).Addr())
	store, err := redisstore.New(proxy.Client(t))
	require.NoError(t, err)
	locks, err := guard.New(store)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, locks.Close(context.Background())) })

	sent := func() string {
		var sum int64
		for _, n := range proxy.Commands() {
			sum += n
		}
		return strconv.FormatInt(sum, 10)
	}
	var beforeHandler string
	pay := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		beforeHandler = sent()
		w.WriteHeader(http.StatusCreated)
	})
	count := func(route http.Handler, key string) []string {
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", http.NoBody)
		r.Header.Set("X-User-Id", "user-42")
		r.Header.Set("Idempotency-Key", key)
		beforeHandler = "–"
		proxy.ResetCommands()
		route.ServeHTTP(w, r)
		require.Equal(t, http.StatusCreated, w.Code)
		return []string{beforeHandler, sent()}
	}
	locked := httpguard.New(locks.Class("order"), httpguard.Header("Idempotency-Key"))
	once := httpguard.Idempotent(locks.Class("payment"), httpguard.Header("X-User-Id"), time.Hour)
	for _, key := range []string{"connects", "loads the scripts"} {
		count(once(locked(pay)), key)
	}

	stated := map[string][]string{}
	for _, row := range tableAfter(t, readPages(t)["docs/performance.md"], "## What a route costs")[1:] {
		stated[row[0]] = row[1:3]
	}
	assert.Equal(t, stated["`httpguard.New`"], count(locked(pay), "a"))
	assert.Equal(t, stated["`Idempotent`, a first request"], count(once(pay), "b"))
	assert.Equal(t, stated["`Idempotent`, a replay"], count(once(pay), "b"))
	assert.Equal(t, stated["`Idempotent` and `New` together"], count(once(locked(pay)), "c"))
}

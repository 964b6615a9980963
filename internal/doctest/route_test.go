package doctest_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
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
	enterRoot(t)
	proxy := redistest.NewProxy(t, redistest.Start(t).Addr())
	store, err := redisstore.New(proxy.Client(t))
	require.NoError(t, err)
	var calls openCalls
	locks, err := guard.New(store, guard.Observe(&calls))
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
	send := func(route http.Handler, key string) [2]string {
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", strings.NewReader(`"42"`))
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("X-User-Id", "user-42")
		r.Header.Set("Idempotency-Key", key)
		beforeHandler = "–"
		proxy.ResetCommands()
		route.ServeHTTP(w, r)
		require.Equal(t, http.StatusCreated, w.Code)
		calls.Wait() // A release may follow the response.
		return [2]string{beforeHandler, sent()}
	}
	// A request sends more if it has to connect, or if a busy machine delays a reply until the command is repeated.
	count := func(route http.Handler, keyPrefix string) [2]string {
		counts := make([][2]string, 21)
		for i := range counts {
			counts[i] = send(route, keyPrefix+strconv.Itoa(i))
		}
		return mostFrequent(counts)
	}
	locked := httpguard.New(locks.Class("order"), httpguard.Header("Idempotency-Key"))
	lockedByBody := httpguard.JSON(locks, func(_ *http.Request, id string) ([]guard.Name, error) {
		return []guard.Name{locks.Name("account", id)}, nil
	})
	once := httpguard.Idempotent(locks.Class("payment"), httpguard.Header("X-User-Id"), time.Hour)

	stated := map[string][2]string{}
	for _, row := range tableAfter(t, readPages(t)["docs/performance.md"], "## What a route costs")[1:] {
		stated[row[0]] = [2]string(row[1:3])
	}
	assert.Equal(t, stated["`httpguard.New`"], count(locked(pay), "a"))
	assert.Equal(t, stated["`httpguard.JSON` with one name"], count(lockedByBody(pay), "a"))
	assert.Equal(t, stated["`Idempotent`, a first request"], count(once(pay), "b"))
	assert.Equal(t, stated["`Idempotent`, a replay"], count(once(pay), "b")) // It repeats the keys of the line above.
	assert.Equal(t, stated["`Idempotent` and `New` together"], count(once(locked(pay)), "c"))
}

// openCalls is an observer that counts the calls that have not ended.
type openCalls struct{ sync.WaitGroup }

func (c *openCalls) Begin(ctx context.Context, _ guard.Call) context.Context {
	c.Add(1)
	return ctx
}

func (c *openCalls) Event(context.Context, guard.Event) {}
func (c *openCalls) End(context.Context, guard.Outcome) { c.Done() }

func mostFrequent(counts [][2]string) [2]string {
	seen := map[[2]string]int{}
	for _, c := range counts {
		seen[c]++
	}
	return slices.MaxFunc(counts, func(a, b [2]string) int { return seen[a] - seen[b] })
}

package fiberlock_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/gofiber/fiber/v2"
	"github.com/gofiber/fiber/v2/middleware/adaptor"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/examples/fiberlock"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

const (
	clients       = 8
	postsOfClient = 50
	counters      = 2
)

// mounting returns a route that runs handler with a lock for the query parameter "id".
type mounting func(orders *guard.Guard, handler fiber.Handler) []fiber.Handler

// The wait is long so that no request is refused on a busy machine.
var patient = httpguard.MaxWait(time.Minute)

func TestTwoReplicasLoseNoUpdate(t *testing.T) {
	for name, mount := range map[string]mounting{
		"the recipe": func(orders *guard.Guard, handler fiber.Handler) []fiber.Handler {
			return []fiber.Handler{fiberlock.New(orders, httpguard.Query("id"), patient), handler}
		},
		"a whole handler under the adaptor": func(orders *guard.Guard, handler fiber.Handler) []fiber.Handler {
			lock := httpguard.New(orders, httpguard.Query("id"), patient)
			return []fiber.Handler{adaptor.HTTPHandler(lock(adaptor.FiberHandler(handler)))}
		},
	} {
		t.Run(name, func(t *testing.T) { assert.Equal(t, clients*postsOfClient, countUnder(t, mount)) })
	}
}

// This shows that the clients overlap, so that the test above proves something.
func TestTwoReplicasWithoutALockLoseUpdates(t *testing.T) {
	unlocked := func(_ *guard.Guard, handler fiber.Handler) []fiber.Handler { return []fiber.Handler{handler} }
	assert.Less(t, countUnder(t, unlocked), clients*postsOfClient)
}

// countUnder lets the clients raise the counters through two replicas, and returns their sum. Every request succeeds.
func countUnder(t *testing.T, mount mounting) (sum int) {
	server := redistest.Start(t)
	replicas := []string{startReplica(t, server, mount), startReplica(t, server, mount)}
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: clients}}
	defer client.CloseIdleConnections()
	var running sync.WaitGroup
	for i := range clients {
		running.Go(func() {
			for n := range postsOfClient {
				url := fmt.Sprintf("http://%s/count?id=%d", replicas[i%len(replicas)], n%counters)
				request, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, url, http.NoBody)
				response, err := client.Do(request)
				if assert.NoError(t, err) {
					assert.Equal(t, http.StatusNoContent, response.StatusCode)
					assert.NoError(t, response.Body.Close())
				}
			}
		})
	}
	running.Wait()
	for id := range counters {
		count, err := server.Client(t).Get(t.Context(), "count:"+strconv.Itoa(id)).Int()
		require.NoError(t, err)
		sum += count
	}
	t.Logf("%d of %d updates were kept", sum, clients*postsOfClient)
	return sum
}

// startReplica returns the address of a server with a client, a store and a Guard of its own.
func startReplica(t *testing.T, server *redistest.Server, mount mounting) string {
	rdb := server.Client(t, redistest.Unhurried)
	store, err := redisstore.New(rdb)
	require.NoError(t, err)
	locks, err := guard.New(store)
	require.NoError(t, err)

	app := fiber.New(fiber.Config{DisableStartupMessage: true})
	app.Post("/count", mount(locks.Class("order"), func(c *fiber.Ctx) error {
		if err := increment(c.UserContext(), rdb, "count:"+c.Query("id")); err != nil {
			return err
		}
		return c.SendStatus(fiber.StatusNoContent)
	})...)
	t.Cleanup(func() { assert.NoError(t, locks.Close(context.Background())) })
	return serve(t, app)
}

// serve stops app by closing its listener, because the Shutdown of fasthttp races with every context that was derived
// from a request's, as those under the adaptor are.
func serve(t *testing.T, app *fiber.App) (address string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	served := make(chan error, 1)
	go func() { served <- app.Listener(listener) }()
	t.Cleanup(func() {
		_ = listener.Close()
		assert.NoError(t, <-served)
	})
	return listener.Addr().String()
}

func TestAShutdownLetsALockedRequestFinish(t *testing.T) {
	s, stopped := newShop(t), make(chan error, 1)
	app := fiber.New(fiber.Config{DisableStartupMessage: true})
	app.Post("/orders/:id", s.lock(), func(c *fiber.Ctx) error {
		go func() { stopped <- s.orders.ShutdownWith(t.Context(), app.ShutdownWithContext) }()
		<-s.orders.Name("42").Closed()
		return guard.Do(c.UserContext(), s.orders.Name("stock"), func(context.Context) error { return paid(c) })
	})
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+serve(t, app)+"/orders/42", http.NoBody)
	require.NoError(t, err)
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	assert.Equal(t, http.StatusOK, response.StatusCode)
	assert.NoError(t, <-stopped)
}

// increment loses an update if two calls overlap.
func increment(ctx context.Context, rdb *redis.Client, key string) error {
	count, err := rdb.IncrBy(ctx, key, 0).Result()
	if err != nil {
		return err
	}
	time.Sleep(2 * time.Millisecond) // This stands for the work between the read and the write.
	return rdb.Set(ctx, key, count+1, 0).Err()
}

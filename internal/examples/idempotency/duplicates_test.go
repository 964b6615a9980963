package idempotency_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/examples/idempotency"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

func waiting(handler http.HandlerFunc) route {
	caller := httpguard.Header("User")
	return route{waitFor: idempotency.SameRequest(caller), caller: caller, handler: handler}
}

func payment(user, key string) http.Header {
	return http.Header{"User": {user}, "Idempotency-Key": {key}}
}

func TestADuplicateGetsTheFirstResponseAsSoonAsThatExists(t *testing.T) {
	for name, key := range map[string]string{"a short key": "k", "the longest key": strings.Repeat("/", 255)} {
		t.Run(name, func(t *testing.T) {
			onEachRouter(t, func(t *testing.T, s *service) {
				r, began := waiting(s.work(8*time.Second)), time.Now()
				first := send(t.Context(), s.replica(r), payment("ann", key))
				duplicate := <-send(t.Context(), s.replica(r), payment("ann", key))

				assert.Equal(t, "201 run 1", outcome(duplicate))
				assert.Equal(t, "true", duplicate.Header().Get("Idempotent-Replayed"))
				assert.Equal(t, "201 run 1", outcome(<-first))
				assert.Equal(t, 8*time.Second, time.Since(began))
			})
		})
	}
}

func TestADuplicateGetsTheResponseThatTheFirstClientDidNotWaitFor(t *testing.T) {
	onEachRouter(t, func(t *testing.T, s *service) {
		r := waiting(s.work(8 * time.Second))
		ctx, hangUp := context.WithCancel(t.Context())
		send(ctx, s.replica(r), payment("ann", "k"))
		hangUp()
		assert.Equal(t, "201 run 1", s.post(s.replica(r), payment("ann", "k")))
	})
}

func TestOtherKeysAndOtherCallersDoNotWait(t *testing.T) {
	onEachRouter(t, func(t *testing.T, s *service) {
		replica := s.replica(waiting(s.work(time.Second)))
		for _, header := range []http.Header{payment("ann", "k"), payment("ann", "l"), payment("bob", "k"), payment("an", "nk")} {
			send(t.Context(), replica, header)
		}
		assert.Equal(t, int32(4), s.runs.Load())
	})
}

func TestIdempotentDecidesAboutARequestWithoutAKey(t *testing.T) {
	onEachRouter(t, func(t *testing.T, s *service) {
		replica := s.replica(waiting(s.work(time.Second)))
		assert.Equal(t, "400 invalid", s.post(replica, http.Header{"User": {"ann"}}))

		optional := route{waitFor: idempotency.SameRequest(noLock), caller: noLock, handler: s.work(time.Second)}
		assert.Equal(t, "201 run 1", s.post(s.replica(optional), http.Header{}))
	})
}

func TestADuplicateGets409AfterMaxWaitAndTheResponseLater(t *testing.T) {
	onEachRouter(t, func(t *testing.T, s *service) {
		r, began := waiting(s.work(15*time.Second)), time.Now()
		send(t.Context(), s.replica(r), payment("ann", "k"))

		assert.Equal(t, "409 contended", s.post(s.replica(r), payment("ann", "k")))
		assert.Equal(t, maxWait, time.Since(began))
		assert.Equal(t, "201 run 1", s.post(s.replica(r), payment("ann", "k")))
	})
}

func TestARedeliveryOfAWebhookCanWaitToo(t *testing.T) {
	onEachRouter(t, func(t *testing.T, s *service) {
		r := webhookOf("bank", s.work(time.Second))
		r.waitFor = idempotency.SameRequest(r.caller)
		send(t.Context(), s.replica(r), delivery("a"))
		assert.Equal(t, "201 run 1", s.post(s.replica(r), delivery("a")))
	})
}

func TestANewRequestWaitsOutAShortOutageAndGets503InALongOne(t *testing.T) {
	onEachRouter(t, func(t *testing.T, s *service) {
		replica, began := s.replica(waiting(s.work(time.Second))), time.Now()
		s.store.SetOutage(true)
		assert.Equal(t, "503 unavailable", s.post(replica, payment("ann", "k")))
		assert.Equal(t, maxWait, time.Since(began))

		time.AfterFunc(5*time.Second, func() { s.store.SetOutage(false) })
		assert.Equal(t, "201 run 1", s.post(replica, payment("ann", "k")))
	})
}

func TestAnOutageWithinTheLeaseRefusesTheDuplicateAndKeepsTheResponse(t *testing.T) {
	onEachRouter(t, func(t *testing.T, s *service) {
		r := waiting(s.work(3 * time.Second))
		first := send(t.Context(), s.replica(r), payment("ann", "k"))
		duplicate := send(t.Context(), s.replica(r), payment("ann", "k"))
		s.store.SetOutage(true)

		assert.Equal(t, "201 run 1", outcome(<-first))
		refused := <-duplicate
		assert.Contains(t, []string{"409 contended", "503 unavailable"}, outcome(refused))
		assert.NotEmpty(t, refused.Header().Get("Retry-After"))

		s.store.SetOutage(false)
		time.Sleep(5 * time.Second)
		assert.Equal(t, "201 run 1", s.post(s.replica(r), payment("ann", "k")))
	})
}

func TestAnOutageBeyondTheLeaseCancelsAHandlerThatIdempotentAloneLetsFinish(t *testing.T) {
	for name, tc := range map[string]struct {
		waitFor httpguard.Key
		want    string
	}{
		"with the lock": {idempotency.SameRequest(httpguard.Header("User")), "500 lost"},
		"without it":    {noLock, "201 run 1"},
	} {
		t.Run(name, func(t *testing.T) {
			onEachRouter(t, func(t *testing.T, s *service) {
				r := waiting(s.work(40 * time.Second))
				r.waitFor = tc.waitFor
				first := send(t.Context(), s.replica(r), payment("ann", "k"))
				s.store.SetOutage(true)
				assert.Equal(t, tc.want, outcome(<-first))

				s.store.SetOutage(false)
				time.Sleep(5 * time.Second)
				assert.Equal(t, tc.want, s.post(s.replica(r), payment("ann", "k")))
				assert.Equal(t, int32(1), s.runs.Load())
			})
		})
	}
}

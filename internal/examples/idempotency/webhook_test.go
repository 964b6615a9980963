package idempotency_test

import (
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/examples/idempotency"
	"github.com/holdfast-go/holdfast/middleware/ginguard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

func webhookOf(sender string, handler http.HandlerFunc) route {
	return route{
		waitFor: noLock,
		caller:  idempotency.Webhook(sender, "Webhook-Id"),
		options: []httpguard.Option{idempotency.RerunFailures()},
		handler: handler,
	}
}

func delivery(id string) http.Header { return http.Header{"Webhook-Id": {id}} }

func TestAWebhookRunsOnceForEachSenderAndID(t *testing.T) {
	onEachRouter(t, func(t *testing.T, s *service) {
		handler := s.work(time.Second)
		assert.Equal(t, "201 run 1", s.post(s.replica(webhookOf("bank", handler)), delivery("a")))
		assert.Equal(t, "201 run 1", s.post(s.replica(webhookOf("bank", handler)), delivery("a")))
		assert.Equal(t, "201 run 2", s.post(s.replica(webhookOf("bank", handler)), delivery("b")))
		assert.Equal(t, "201 run 3", s.post(s.replica(webhookOf("post", handler)), delivery("a")))
	})
}

func TestTheSendersOwnIdempotencyKeyDoesNotCount(t *testing.T) {
	onEachRouter(t, func(t *testing.T, s *service) {
		replica := s.replica(webhookOf("bank", s.work(time.Second)))
		assert.Equal(t, "201 run 1", s.post(replica, http.Header{"Webhook-Id": {"a"}, "Idempotency-Key": {"same"}}))
		assert.Equal(t, "201 run 2", s.post(replica, http.Header{"Webhook-Id": {"b"}, "Idempotency-Key": {"same"}}))

		withoutID := <-send(t.Context(), replica, http.Header{"Idempotency-Key": {"other"}})
		assert.Equal(t, "400 invalid", outcome(withoutID))
		assert.Contains(t, withoutID.Body.String(), "Webhook-Id")
	})
}

func TestARedeliveryRunsAfterAFailureButNotAfterASuccess(t *testing.T) {
	onEachRouter(t, func(t *testing.T, s *service) {
		statuses := []int{http.StatusInternalServerError, http.StatusBadRequest, http.StatusOK, http.StatusTeapot}
		replica := s.replica(webhookOf("bank", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(statuses[s.runs.Add(1)-1]) }))
		for _, want := range []string{"500 ", "400 ", "200 ", "200 "} {
			assert.Equal(t, want, s.post(replica, delivery("a")))
		}
	})
}

func TestARedeliveryRunsAfterAnErrorOfGinOnlyIfThatIsAnsweredInsideIdempotent(t *testing.T) {
	answerErrors := func(c *gin.Context) {
		c.Next()
		if len(c.Errors) > 0 && !c.Writer.Written() {
			c.String(http.StatusInternalServerError, "failed")
		}
	}
	synctest.Test(t, func(t *testing.T) {
		s := &service{t: t, store: memstore.New()}
		fail := func(c *gin.Context) { _ = c.Error(errors.New("the database is down")) }
		once := ginguard.Idempotent(s.newGuard(), idempotency.Webhook("bank", "Webhook-Id"), time.Hour, idempotency.RerunFailures())
		gin.SetMode(gin.TestMode)
		inside, outside := gin.New(), gin.New()
		inside.POST("/", once, answerErrors, func(*gin.Context) { s.runs.Add(1) }, fail)
		outside.POST("/", answerErrors, once, fail)

		assert.Equal(t, "500 failed", s.post(inside, delivery("a")))
		assert.Equal(t, "500 failed", s.post(inside, delivery("a")))
		assert.Equal(t, int32(2), s.runs.Load())

		assert.Equal(t, "500 failed", s.post(outside, delivery("b")))
		assert.Equal(t, "500 lost", s.post(outside, delivery("b")))
	})
}

func TestADeliveryWithAnUnknownOutcomeRunsAgainOnlyOnceItsIDIsFreed(t *testing.T) {
	onEachRouter(t, func(t *testing.T, s *service) {
		halfDone := s.replica(webhookOf("bank", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "10")
			w.WriteHeader(http.StatusOK)
		}))
		replica := s.replica(webhookOf("bank", s.work(time.Second)))
		assert.Equal(t, "500 lost", s.post(halfDone, delivery("a")))
		assert.Equal(t, "500 lost", s.post(replica, delivery("a")))

		found, err := httpguard.FreeKey(t.Context(), s.newGuard().Class("once"), "a", "bank")
		require.NoError(t, err)
		assert.True(t, found)
		assert.Equal(t, "201 run 1", s.post(replica, delivery("a")))
	})
}

package ginguard_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/middleware/ginguard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

func TestADeclinedPaymentIsNotReplayedAsASuccess(t *testing.T) {
	for order, want := range map[string]struct{ first, repeat int }{
		manualOrder + " idempotent":             {402, 500},
		manualOrder + " idempotent lock":        {402, 500},
		manualOrder + " lock idempotent":        {402, 500},
		manualOrder + " idempotent skip":        {402, 500},
		manualOrder + " idempotent errors lock": {402, 402},
		"idempotent":                            {200, 500}, // Without a middleware for errors, gin answers 200.
	} {
		t.Run(order, func(t *testing.T) {
			runs := 0
			router := route(newLocks(t), order, func(c *gin.Context) {
				runs++
				c.Error(errDeclined)
			})
			first, repeat := post(t.Context(), router), post(t.Context(), router)
			assert.Equal(t, want.first, first.Code)
			assert.Equal(t, want.repeat, repeat.Code)
			assert.Equal(t, 1, runs)
			if want.repeat == http.StatusPaymentRequired {
				assert.JSONEq(t, `{"error":"card declined"}`, first.Body.String())
				assert.Equal(t, first.Body.String(), repeat.Body.String())
			}
		})
	}
}

func TestAnErrorThatIsOnlyForTheLogLeavesASuccessReplayable(t *testing.T) {
	warn := func(c *gin.Context) { c.Error(errDeclined) }
	for name, handlers := range map[string]func(once gin.HandlerFunc) gin.HandlersChain{
		"before Idempotent": func(once gin.HandlerFunc) gin.HandlersChain { return gin.HandlersChain{warn, once, ways["Status"]} },
		"before the answer": func(once gin.HandlerFunc) gin.HandlersChain {
			return gin.HandlersChain{once, warn, ways["IndentedJSON"], ways["Abort"]}
		},
		"after the answer": func(once gin.HandlerFunc) gin.HandlersChain {
			return gin.HandlersChain{once, ways["IndentedJSON"], warn}
		},
	} {
		locks := newLocks(t)
		router := route(locks, "", handlers(middleware(locks, "idempotent"))...)
		assert.Equal(t, http.StatusCreated, post(t.Context(), router).Code, name)
		assert.Equal(t, http.StatusCreated, post(t.Context(), router).Code, name)
	}
}

func TestFreeKeyIfIsNotAskedAboutAnAnswerThatIdempotentHasNotSeen(t *testing.T) {
	locks, runs := newLocks(t), 0
	once := ginguard.Idempotent(locks, user, time.Hour, httpguard.FreeKeyIf(func(int, http.Header) bool {
		assert.Fail(t, "FreeKeyIf was asked")
		return true
	}))
	router := route(locks, "errors", once, func(*gin.Context) { runs++ }, ways["Error"])
	post(t.Context(), router)
	post(t.Context(), router)
	assert.Equal(t, 1, runs)
}

func TestTheAnswerToAForwardedRequestIsNotReplayedAsSilence(t *testing.T) {
	for _, order := range []string{"idempotent", "track idempotent lock"} {
		var router *gin.Engine
		router = route(newLocks(t), order, func(c *gin.Context) {
			c.Request.URL.Path = "/elsewhere"
			router.HandleContext(c)
		})
		router.POST("/elsewhere", ways["AbortWithStatusJSON"])
		assert.Equal(t, http.StatusForbidden, post(t.Context(), router).Code, order)
		assert.Equal(t, http.StatusInternalServerError, post(t.Context(), router).Code, order)
	}
}

func TestTheAnswerOfASubRequestDoesNotHideTheHandlersError(t *testing.T) {
	locks := newLocks(t)
	part := route(locks, "track", ways["JSON"])
	router := route(locks, "errors idempotent", func(c *gin.Context) {
		post(c.Request.Context(), part)
		c.Error(errDeclined)
	})
	assert.Equal(t, http.StatusPaymentRequired, post(t.Context(), router).Code)
	assert.Equal(t, http.StatusInternalServerError, post(t.Context(), router).Code)
}

func TestAHundredRepeatsOverThreeReplicasOnRedisGetOneResponse(t *testing.T) {
	server := redistest.Start(t)
	var runs atomic.Int32
	var replicas [3]*gin.Engine
	for i := range replicas {
		store, err := redisstore.New(server.Client(t))
		require.NoError(t, err)
		locks, err := guard.New(store)
		require.NoError(t, err)
		replicas[i] = route(locks, "idempotent", func(c *gin.Context) {
			runs.Add(1)
			c.Header("Location", "/receipt")
			c.Status(http.StatusCreated)
		})
	}
	var clients sync.WaitGroup
	for i := range 100 {
		clients.Go(func() {
			assert.Eventually(t, func() bool {
				w := post(t.Context(), replicas[i%3])
				if w.Header().Get("Retry-After") != "" {
					return false
				}
				assert.Equal(t, http.StatusCreated, w.Code)
				assert.Equal(t, "/receipt", w.Header().Get("Location"))
				return true
			}, time.Minute, 50*time.Millisecond)
		})
	}
	clients.Wait()
	assert.EqualValues(t, 1, runs.Load())
}

// hungUp is the connection of a client that has left.
type hungUp struct{ *httptest.ResponseRecorder }

func (hungUp) CloseNotify() <-chan bool {
	left := make(chan bool)
	close(left)
	return left
}

func TestOnlyAnIdempotentStreamOutlastsItsClient(t *testing.T) {
	for order, want := range map[string]int{"lock": 0, "track": 0, "idempotent": 5, "track idempotent lock": 5} {
		rows := 0
		router := route(newLocks(t), order, func(c *gin.Context) {
			c.Stream(func(io.Writer) bool { rows++; return rows < 5 })
		})
		router.ServeHTTP(hungUp{httptest.NewRecorder()}, order42(t.Context(), ""))
		assert.Equal(t, want, rows, order)
	}
}

func TestARecoveryAnswersThroughAWrapperThatWasLeftInsideIdempotent(t *testing.T) {
	assert.Equal(t, http.StatusInternalServerError, post(t.Context(), route(newLocks(t), "recovery idempotent counter", ways["a panic"])).Code)
}

func TestHalfABodyIsNotReplayedIfItsPanicWasRecoveredInside(t *testing.T) {
	for _, order := range []string{"idempotent recovery", "idempotent lock recovery", "idempotent recovery lock"} {
		router := route(newLocks(t), order, ways["a panic after the body"])
		post(t.Context(), router)
		assert.Equal(t, http.StatusInternalServerError, post(t.Context(), router).Code, order)
	}
}

func TestARequestWithoutARouteIsReplayedAsSuch(t *testing.T) {
	router := gin.New()
	router.Use(middleware(newLocks(t), "idempotent"))
	assert.Equal(t, http.StatusNotFound, post(t.Context(), router).Code)
	assert.Equal(t, http.StatusNotFound, post(t.Context(), router).Code)
}

func TestAFormThatAKeyHasParsedStillIdentifiesTheRequest(t *testing.T) {
	locks := newLocks(t)
	caller := ginguard.Key(func(c *gin.Context) ([]string, error) { return []string{c.PostForm("user")}, nil })
	router := route(locks, "", ginguard.Idempotent(locks, caller, time.Hour), func(c *gin.Context) {
		c.String(http.StatusOK, c.Request.PostFormValue("cents"))
	})
	pay := func(form string) *httptest.ResponseRecorder {
		w, r := httptest.NewRecorder(), order42(t.Context(), "")
		r.Body = io.NopCloser(strings.NewReader(form))
		r.Header.Set("Content-Type", gin.MIMEPOSTForm)
		router.ServeHTTP(w, r)
		return w
	}
	assert.Equal(t, "100", pay("user=ann&cents=100").Body.String())
	assert.Equal(t, http.StatusUnprocessableEntity, pay("user=ann&cents=999").Code)
}

func TestAReplayWithoutABodyIsNotMarkedAsCompressed(t *testing.T) {
	for name, handler := range map[string]gin.HandlerFunc{
		"204":      func(c *gin.Context) { c.Status(http.StatusNoContent) },
		"redirect": func(c *gin.Context) { c.Redirect(http.StatusSeeOther, "/orders/42") },
	} {
		router := route(newLocks(t), manualOrder+" idempotent", handler)
		first, replay := httptest.NewRecorder(), httptest.NewRecorder()
		for _, w := range []*httptest.ResponseRecorder{first, replay} {
			r := order42(t.Context(), "")
			r.Header.Set("Accept-Encoding", "gzip")
			router.ServeHTTP(w, r)
		}
		want := first.Result().Header.Clone()
		want.Set("Idempotent-Replayed", "true")
		assert.Equal(t, first.Code, replay.Code, name)
		assert.Equal(t, want, replay.Result().Header, name)
	}
}

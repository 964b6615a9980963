package ginguard_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/ginguard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// fault cuts a handler short, and returns when its context has ended.
type fault func(ctx context.Context, store *memstore.Store, locks *guard.Guard)

func loseLock(ctx context.Context, store *memstore.Store, locks *guard.Guard) {
	store.Lose(locks.Name("ann"))
	<-ctx.Done()
}

func shutDown(ctx context.Context, _ *memstore.Store, locks *guard.Guard) {
	over, cancel := context.WithCancel(context.Background())
	cancel()
	go locks.Shutdown(over)
	<-ctx.Done()
}

func noFault(context.Context, *memstore.Store, *guard.Guard) {}

// cutAfter returns a router whose handler calls write and then meets the fault.
func cutAfter(t *testing.T, order string, write gin.HandlerFunc, cut fault) *gin.Engine {
	store := memstore.New()
	locks, err := guard.New(store)
	require.NoError(t, err)
	return route(locks, order, func(c *gin.Context) {
		write(c)
		cut(c.Request.Context(), store, locks)
	})
}

func TestACutResponseNeverLooksWhole(t *testing.T) {
	halves := map[string]gin.HandlerFunc{
		"large":   func(c *gin.Context) { c.Writer.WriteString(large) },
		"flushed": func(c *gin.Context) { c.String(http.StatusOK, "row"); c.Writer.Flush() },
		"small":   func(c *gin.Context) { c.String(http.StatusOK, "row") },
	}
	for _, order := range []string{
		manualOrder + " lock", manualOrder + " idempotent lock", manualOrder + " idempotent", manualOrder,
		"recovery gzip lock", "recovery gzip idempotent lock", "recovery track gzip lock", "recovery gzip track", "gzip lock recovery",
		"track recovery hiding lock", "recovery track hiding lock",
	} {
		faults := map[string]fault{"shutdown": shutDown}
		if strings.Contains(order, "lock") {
			faults["lost lock"] = loseLock
		}
		for protocol, http2 := range protocols {
			for size, half := range halves {
				t.Run(order+"/"+protocol+"/"+size, func(t *testing.T) {
					assert.Equal(t, http.StatusOK, statusOf(t, serve(t, cutAfter(t, order, half, noFault), http2)))
					for name, cut := range faults {
						status := statusOf(t, serve(t, cutAfter(t, order, half, cut), http2))
						assert.Contains(t, []int{brokenOff, http.StatusInternalServerError}, status, name)
					}
				})
			}
		}
	}
}

// gin sets the status before the headers.
func TestALostLeaseIsNoSuccessWhateverGinWrites(t *testing.T) {
	for name, tc := range map[string]struct {
		write  gin.HandlerFunc
		status int
	}{
		"status only": {func(c *gin.Context) { c.Status(http.StatusNoContent) }, 500},
		"JSON":        {func(c *gin.Context) { c.JSON(http.StatusOK, gin.H{"paid": true}) }, 500},
		"a file": {func(c *gin.Context) {
			c.DataFromReader(http.StatusOK, 9000, "text/plain", strings.NewReader(strings.Repeat("x", 9000)), nil)
		}, 500},
		"an event": {func(c *gin.Context) { c.SSEvent("paid", true); c.Writer.Flush() }, brokenOff},
		"an abort": {func(c *gin.Context) { c.AbortWithStatus(http.StatusConflict) }, 500},
		"an error": {func(c *gin.Context) { c.Error(errDeclined) }, 500},
	} {
		for _, order := range []string{"recovery lock", manualOrder + " lock", "track gzip recovery errors-always idempotent lock"} {
			t.Run(name+"/"+order, func(t *testing.T) {
				assert.Equal(t, tc.status, statusOf(t, serve(t, cutAfter(t, order, tc.write, loseLock), false)))
			})
		}
	}
}

func TestTheAnswerInPlaceOfAHandlerGetsNoSecondBody(t *testing.T) {
	fail := func(c *gin.Context) { c.Error(errDeclined) }
	for _, order := range []string{"errors-always lock", "errors-always track idempotent lock", "errors-always track", "errors idempotent"} {
		synctest.Test(t, func(t *testing.T) {
			w := post(t.Context(), cutAfter(t, order, fail, shutDown))
			assert.Equal(t, http.StatusInternalServerError, w.Code, order)
			assert.Contains(t, w.Body.String(), `"code":"lost"`, order)
			assert.NotContains(t, w.Body.String(), errDeclined.Error(), order)
		})
	}
}

func TestALoggerOutsideTrackSeesAResponseThatBreaksOff(t *testing.T) {
	stream := func(c *gin.Context) { c.SSEvent("paid", 1); c.Writer.Flush() }
	for order, cut := range map[string]fault{manualOrder: shutDown, manualOrder + " lock": loseLock, "track lock": loseLock} {
		store, logged := memstore.New(), make(chan []string, 1)
		locks, err := guard.New(store)
		require.NoError(t, err)
		router := gin.New()
		router.Use(func(c *gin.Context) {
			c.Next()
			logged <- c.Errors.Errors()
		})
		router.Use(chain(locks, order)...)
		router.POST("/orders/:id", stream, func(c *gin.Context) { cut(c.Request.Context(), store, locks) })

		assert.Equal(t, brokenOff, statusOf(t, serve(t, router, false)), order)
		select {
		case errs := <-logged:
			assert.Equal(t, []string{http.ErrAbortHandler.Error()}, errs, order)
		case <-time.After(time.Minute):
			assert.Fail(t, "the request was not logged", order)
		}
	}
}

func TestTrackPanicsIfNothingElseCanBreakTheResponseOff(t *testing.T) {
	router := route(newLocks(t), manualOrder, ways["ErrAbortHandler"])
	assert.PanicsWithValue(t, http.ErrAbortHandler, func() { post(t.Context(), router) })
}

func TestAForwardedRequestBreaksOffIfItsLockIsLost(t *testing.T) {
	for want, cut := range map[int]fault{http.StatusOK: noFault, brokenOff: loseLock} {
		var router *gin.Engine
		router = cutAfter(t, "recovery lock", func(c *gin.Context) {
			c.Request.URL.Path = "/elsewhere"
			router.HandleContext(c)
		}, cut)
		router.POST("/elsewhere", ways["JSON"])
		assert.Equal(t, want, statusOf(t, serve(t, router, false)))
	}
}

func TestOnlyAStatusThatIsChosenAfterTheCancellationShowsThatTheHandlerHasFinished(t *testing.T) {
	for name, tc := range map[string]struct {
		before, after gin.HandlerFunc
		status        int
	}{
		"a late answer":            {ways["silence"], ways["JSON"], 200},
		"a late status":            {ways["silence"], ways["Status"], 201},
		"an early status":          {ways["Status"], ways["silence"], 500},
		"an early status and body": {ways["Status"], ways["Write"], 500},
		"an early 204":             {ways["Status with 204"], ways["silence"], 204},
		"a known length": {
			func(c *gin.Context) { c.Status(201); c.Header("Content-Length", "5") },
			func(c *gin.Context) { c.Writer.WriteString("whole") }, 201,
		},
	} {
		for _, order := range []string{"lock", "idempotent", "track", "track skip", "track idempotent lock"} {
			synctest.Test(t, func(t *testing.T) {
				locks := newLocks(t)
				w := post(t.Context(), route(locks, order, func(c *gin.Context) {
					tc.before(c)
					shutDown(c.Request.Context(), nil, locks)
					tc.after(c)
				}))
				assert.Equal(t, tc.status, w.Code, "%s under %s", name, order)
			})
		}
	}
}

func TestServeUnlockedKnowsWhenTheStatusWasChosenBehindAWrapper(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		store.SetOutage(true)
		locks, err := guard.New(store)
		require.NoError(t, err)
		fallback := httpguard.Respond(func(w http.ResponseWriter, r *http.Request, err error) {
			httpguard.ServeUnlocked(struct{ http.ResponseWriter }{w}, r, err)
		})
		ran := false
		w := post(t.Context(), route(locks, "", ginguard.New(locks, user, fallback), func(c *gin.Context) {
			ran = true
			c.Status(http.StatusCreated)
			shutDown(c.Request.Context(), nil, locks)
		}))
		assert.True(t, ran)
		assert.Equal(t, http.StatusInternalServerError, w.Code)
	})
}

// postFor sends a request with a deadline.
func postFor(t *testing.T, limit time.Duration, h http.Handler) *httptest.ResponseRecorder {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	return post(ctx, h)
}

// The handler finishes just after its deadline and says so. gin itself cannot tell that from silence.
func TestAnExplicit200IsTheHandlersChoice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, status := range []int{http.StatusCreated, http.StatusOK} {
			w := postFor(t, time.Second, route(newLocks(t), "idempotent", func(c *gin.Context) {
				time.Sleep(2 * time.Second)
				c.Status(status)
			}))
			assert.Equal(t, status, w.Code)
		}
	})
}

func TestHalfABodyWithoutAStatusIsNoSuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := postFor(t, time.Second, route(newLocks(t), "lock", func(c *gin.Context) {
			c.SSEvent("paid", 1)
			<-c.Request.Context().Done()
		}))
		assert.Equal(t, http.StatusInternalServerError, w.Code)
	})
}

func TestABodyWhoseSourceFailsAtTheDeadlineIsNoSuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := postFor(t, time.Second, route(newLocks(t), "lock", func(c *gin.Context) {
			ctx := c.Request.Context()
			rows, source := io.Pipe()
			go func() {
				io.WriteString(source, "row 1\n")
				<-ctx.Done()
				source.CloseWithError(ctx.Err())
			}()
			c.DataFromReader(http.StatusOK, -1, "text/plain", rows, nil)
		}))
		assert.Equal(t, http.StatusInternalServerError, w.Code)
	})
}

func TestAStatusFromBeforeTheDeadlineDoesNotShowThatTheHandlerHasFinished(t *testing.T) {
	for way, want := range map[string]int{"Status": 500, "Status with 204": 500, "Status with 404": 404, "IndentedJSON": 201} {
		for _, order := range []string{"lock", "idempotent", "track idempotent lock"} {
			synctest.Test(t, func(t *testing.T) {
				router := route(newLocks(t), order, ways[way], func(c *gin.Context) { <-c.Request.Context().Done() })
				assert.Equal(t, want, postFor(t, time.Second, router).Code, "%s under %s", way, order)
				assert.Equal(t, want, postFor(t, time.Second, router).Code, "the repeat of %s under %s", way, order)
			})
		}
	}
}

func TestAForwardedRequestKeepsItsAnswerAtADeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var router *gin.Engine
		router = route(newLocks(t), "lock", func(c *gin.Context) {
			<-c.Request.Context().Done()
			c.Request.URL.Path = "/elsewhere"
			router.HandleContext(c)
		})
		router.POST("/elsewhere", ways["IndentedJSON"])
		assert.Equal(t, http.StatusCreated, postFor(t, time.Second, router).Code)
	})
}

func TestAPanicAfterTheCancellationLeavesNoSuccess(t *testing.T) {
	for order, cut := range map[string]fault{"recovery lock": loseLock, "track recovery errors lock": loseLock, "recovery track": shutDown} {
		for _, way := range []string{"JSON", "a large body"} {
			router := cutAfter(t, order, ways[way], func(ctx context.Context, store *memstore.Store, locks *guard.Guard) {
				cut(ctx, store, locks)
				panic(ctx.Err())
			})
			assert.Contains(t, []int{brokenOff, http.StatusInternalServerError}, statusOf(t, serve(t, router, false)), "%s under %s", way, order)
		}
	}
}

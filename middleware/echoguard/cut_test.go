package echoguard_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	echo4 "github.com/labstack/echo/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/echoguard/echo4guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// replica is a Guard with its store.
type replica struct {
	store *memstore.Store
	locks *guard.Guard
}

func newReplica(t *testing.T) replica {
	store := memstore.New()
	locks, err := guard.New(store)
	require.NoError(t, err)
	return replica{store, locks}
}

// fault cuts a handler short, and returns when its context has ended.
type fault func(r replica, c echoContext)

func (r replica) loseLock(c echoContext) {
	r.store.Lose(r.locks.Name("ann"))
	<-c.Request().Context().Done()
}

func (r replica) shutDown(c echoContext) {
	over, cancel := context.WithCancel(context.Background())
	cancel()
	go r.locks.Shutdown(over)
	<-c.Request().Context().Done()
}

func (replica) noFault(echoContext) {}

// cutAfter returns a service whose handler calls first, meets the fault, and returns the error of first.
func cutAfter(t *testing.T, order string, first handler, cut fault) app {
	r := newReplica(t)
	return app{use: chain(r.locks, order), handler: func(c echoContext) error {
		defer cut(r, c)
		return first(c)
	}}
}

func TestACutResponseNeverLooksWhole(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		for _, order := range []string{
			manualOrder + " lock", manualOrder + " idempotent lock", manualOrder + " idempotent", manualOrder,
			"recovery gzip lock", "track recovery gzip lock", "track recovery gzip", "gzip-large track", "dump track wrapped lock",
		} {
			faults := map[string]fault{"shutdown": replica.shutDown}
			if strings.Contains(order, "lock") {
				faults["lost lock"] = replica.loseLock
			}
			for protocol, http2 := range protocols {
				for _, way := range []string{"a large body", "Flush at the end", "JSON"} {
					t.Run(order+"/"+protocol+"/"+way, func(t *testing.T) {
						whole := v.build(cutAfter(t, order, ways[way], replica.noFault))
						assert.Equal(t, http.StatusOK, statusOf(t, serve(t, whole, http2)))
						for name, cut := range faults {
							status := statusOf(t, serve(t, v.build(cutAfter(t, order, ways[way], cut)), http2))
							assert.Contains(t, []int{brokenOff, http.StatusInternalServerError}, status, name)
						}
					})
				}
			}
		}
	})
}

func TestALostLeaseIsNoSuccessWhateverTheHandlerDoes(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		for _, way := range []string{"NoContent with 204", "JSON", "File", "early hints", "an HTTPError", "an error after the field"} {
			for _, order := range []string{"lock", manualOrder + " lock", "dump idempotent lock stamp-for-good"} {
				status, body := postTo(t, serve(t, v.build(cutAfter(t, order, ways[way], replica.loseLock)), false))
				assert.Equal(t, http.StatusInternalServerError, status, "%s under %s", way, order)
				assert.Contains(t, body, `"code":"lost"`, "%s under %s", way, order)
			}
		}
	})
}

func TestTheAnswerInPlaceOfAHandlerGetsNoSecondBodyAndItsErrorIsLogged(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		for _, order := range []string{"lock", "idempotent", "track", "track idempotent lock", "gzip-large track lock", "gzip lock"} {
			logged := make(chan logLine, 1)
			service := cutAfter(t, order, ways["an error"], replica.shutDown)
			service.use = append([]layer{loggerLayer(true, func(line logLine) { logged <- line })}, service.use...)
			service.onError = answerAlways

			status, body := postTo(t, serve(t, v.build(service), false))
			assert.Equal(t, http.StatusInternalServerError, status, order)
			assert.Contains(t, body, `"code":"lost"`, order)
			assert.NotContains(t, body, errDeclined.Error(), order)
			line := <-logged
			assert.Equal(t, http.StatusInternalServerError, line.Status, order)
			assert.Equal(t, errDeclined.Error(), line.Err, order)
		}
	})
}

func TestTheLoggerShowsTheAnswerInPlaceOfAHandlerThatHasSucceeded(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		var logged logLine
		service := cutAfter(t, "lock", ways["JSON"], replica.loseLock)
		service.use = append([]layer{loggerLayer(false, func(line logLine) { logged = line })}, service.use...)
		w := post(t.Context(), v.build(service))
		assert.Equal(t, http.StatusInternalServerError, logged.Status)
		assert.EqualValues(t, w.Body.Len(), logged.Size)
	})
}

func TestALoggerOutsideTrackSeesAResponseThatBreaksOff(t *testing.T) {
	stream := func(c echoContext) error { ways["Flush"](c); return errDeclined }
	onBoth(t, func(t *testing.T, v version) {
		for order, cut := range map[string]fault{
			manualOrder: replica.shutDown, manualOrder + " lock": replica.loseLock, "track idempotent lock": replica.loseLock,
		} {
			logged := make(chan error, 1)
			logger := custom(func(c echoContext, next func() error) error {
				err := next()
				assert.True(t, c.response().committed, "the error handler must not answer")
				logged <- err
				return err
			})
			service := cutAfter(t, order, stream, cut)
			service.use = append([]layer{logger}, service.use...)

			assert.Equal(t, brokenOff, statusOf(t, serve(t, v.build(service), false)), order)
			select {
			case err := <-logged:
				assert.ErrorIs(t, err, http.ErrAbortHandler, order)
				assert.ErrorIs(t, err, errDeclined, order)
			case <-time.After(time.Minute):
				assert.Fail(t, "the request was not logged", order)
			}
		}
	})
}

func TestTrackPanicsIfNothingElseCanBreakTheResponseOff(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		router := v.build(cutAfter(t, "track lock", ways["Flush"], replica.loseLock))
		assert.PanicsWithValue(t, http.ErrAbortHandler, func() { post(t.Context(), router) })
	})
}

func TestOnlyAStatusThatIsChosenAfterTheCancellationShowsThatTheHandlerHasFinished(t *testing.T) {
	silence := ways["silence"]
	for name, tc := range map[string]struct {
		before, after handler
		status        int
	}{
		"a late JSON":                 {silence, ways["JSON"], 200},
		"a late Blob":                 {silence, ways["Blob"], 200},
		"a late status":               {silence, ways["NoContent"], 201},
		"a late status underneath":    {silence, func(c echoContext) error { c.response().beneath.WriteHeader(201); return nil }, 201},
		"a late body":                 {silence, ways["Write"], 500},
		"a late Flush and a body":     {silence, func(c echoContext) error { flush(c); return write(c, "row") }, brokenOff},
		"the field, then a late body": {ways["the field Status"], ways["Write"], 500},
		"an early 204":                {ways["NoContent with 204"], silence, 204},
		"a known length": {
			func(c echoContext) error { setHeader(c, "Content-Length", "5"); return nil },
			func(c echoContext) error { return write(c, "whole") }, 200,
		},
	} {
		onBoth(t, func(t *testing.T, v version) {
			for _, order := range []string{"lock", "idempotent", "track", "track skip", "track idempotent lock"} {
				r := newReplica(t)
				status := statusOf(t, serve(t, v.route(r.locks, order, func(c echoContext) error {
					tc.before(c)
					r.shutDown(c)
					return tc.after(c)
				}), false))
				if bufferedToTheEnd := tc.status == brokenOff && strings.Contains(order, "idempotent"); bufferedToTheEnd {
					assert.Contains(t, []int{brokenOff, http.StatusInternalServerError}, status, "%s under %s", name, order)
					continue
				}
				assert.Equal(t, tc.status, status, "%s under %s", name, order)
			}
		})
	}
}

func TestTheGzipOfEcho4DoesNotHideWhenTheStatusWasChosen(t *testing.T) {
	service := cutAfter(t, "track gzip", ways["NoContent"], replica.shutDown)
	assert.Equal(t, http.StatusInternalServerError, statusOf(t, serve(t, service.on4(), false)))
}

func TestServeUnlockedKeepsTheRulesForErrors(t *testing.T) {
	fallback := httpguard.Respond(httpguard.ServeUnlocked)
	onBoth(t, func(t *testing.T, v version) {
		synctest.Test(t, func(t *testing.T) {
			r := newReplica(t)
			r.store.SetOutage(true)
			router := v.build(app{onRoute: []layer{lockLayer(r.locks, user, fallback)}, handler: ways["an error"], onError: answerAlways})
			assert.JSONEq(t, declinedOnce, post(t.Context(), router).Body.String())
		})
	})
}

// postFor sends a request with a deadline.
func postFor(t *testing.T, limit time.Duration, h http.Handler) *httptest.ResponseRecorder {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	return post(ctx, h)
}

func TestOnlyAChosenStatusOutlastsTheDeadline(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		for way, want := range map[string]int{"JSON": 200, "Blob": 200, "Write": 500, "silence": 500} {
			for _, order := range []string{"track lock", "idempotent", "gzip track idempotent lock"} {
				synctest.Test(t, func(t *testing.T) {
					router := v.route(newLocks(t), order, func(c echoContext) error {
						defer time.Sleep(time.Minute)
						return ways[way](c)
					})
					assert.Equal(t, want, postFor(t, time.Second, router).Code, "%s under %s", way, order)
					assert.Equal(t, want, postFor(t, time.Second, router).Code, "the repeat of %s under %s", way, order)
				})
			}
		}
	})
}

func TestADeadlineThatAMiddlewareInsideHasSetCountsToo(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		for way, want := range map[string]int{"JSON": 200, "Write": 500, "silence": 500, "an error after a row": 500} {
			for _, order := range []string{"lock timeout", "idempotent timeout", "track idempotent lock timeout", "track timeout"} {
				synctest.Test(t, func(t *testing.T) {
					router := v.route(newLocks(t), order, func(c echoContext) error {
						defer untilCancelled(c)
						return ways[way](c)
					})
					want := want
					if order == "track timeout" { // A deadline has nothing to do with Track.
						want = http.StatusOK
					}
					assert.Equal(t, want, post(t.Context(), router).Code, "%s under %s", way, order)
					assert.Equal(t, want, post(t.Context(), router).Code, "the repeat of %s under %s", way, order)
				})
			}
		}
	})
}

// deepSerializer stands for a JSON library that calls Write from further down than echo's own does.
type deepSerializer struct{ echo4.DefaultJSONSerializer }

func (s deepSerializer) Serialize(c echo4.Context, value any, indent string) (err error) {
	var descend func(frames int)
	descend = func(frames int) {
		if frames > 0 {
			descend(frames - 1)
			return
		}
		err = s.DefaultJSONSerializer.Serialize(c, value, indent)
	}
	descend(8)
	return err
}

func TestJSONOfEcho4ChoosesItsStatusWithAnotherSerializerToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		router := echo4.New()
		router.JSONSerializer = deepSerializer{}
		router.POST("/orders/:id", func(c echo4.Context) error {
			defer time.Sleep(time.Minute)
			return c.JSON(http.StatusOK, paid)
		}, echo4guard.New(newLocks(t), user))
		assert.Equal(t, http.StatusOK, postFor(t, time.Second, router).Code)
	})
}

func TestAStreamWhoseSourceFailsAtTheDeadlineIsNoSuccess(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		synctest.Test(t, func(t *testing.T) {
			w := postFor(t, time.Second, v.route(newLocks(t), "lock", func(c echoContext) error {
				rows, source := io.Pipe()
				go func() {
					io.WriteString(source, "row 1\n")
					source.CloseWithError(untilCancelled(c))
				}()
				return c.Stream(http.StatusOK, "text/plain", rows)
			}))
			assert.Equal(t, http.StatusInternalServerError, w.Code)
		})
	})
}

func TestAPanicAfterTheCancellationLeavesNoSuccess(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		for order, cut := range map[string]fault{
			"recovery lock stamp-for-good": replica.loseLock, manualOrder + " lock": replica.loseLock, "recovery track": replica.shutDown,
		} {
			for _, way := range []string{"JSON", "a large body"} {
				router := v.build(cutAfter(t, order, ways[way], func(r replica, c echoContext) {
					cut(r, c)
					panic("a bug")
				}))
				assert.Contains(t, []int{brokenOff, http.StatusInternalServerError}, statusOf(t, serve(t, router, false)), "%s under %s", way, order)
			}
		}
	})
}

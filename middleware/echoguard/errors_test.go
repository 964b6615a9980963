package echoguard_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	echo5 "github.com/labstack/echo/v5"
	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/peak"
	"github.com/holdfast-go/holdfast/middleware/echoguard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// declinedOnce is one answer. Two of them would not be valid JSON.
const declinedOnce = `{"error":"card declined"}`

// outsiders are middlewares of the router. Some put their own writer back into the Context when they return.
var outsiders = []string{
	"", "gzip", "gzip-large", "dump", "wrapped",
	"track gzip", "track gzip-large", "gzip-large track", "track stamp gzip", "gzip-large track swallow",
}

func TestAnErrorHandlerThatChecksNothingAnswersOnce(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		orders := slices.Clone(outsiders)
		if v.major == 5 { // In echo 4 a wrapper that puts its writer back opens the response again, as the package comment says.
			orders = append(orders, "stamp", "stamp track", "gzip-large track stamp")
		}
		for _, outside := range orders {
			for _, ours := range []string{"idempotent", "idempotent lock", "lock idempotent"} {
				locks, runs := newLocks(t), 0
				server := serve(t, v.build(app{
					use: chain(locks, outside), onRoute: chain(locks, ours), onError: answerAlways,
					handler: func(echoContext) error { runs++; return errDeclined },
				}), false)
				for range 2 {
					status, body := postTo(t, server)
					assert.Equal(t, http.StatusPaymentRequired, status, "%s %s", outside, ours)
					assert.JSONEq(t, declinedOnce, body, "%s %s", outside, ours)
				}
				assert.Equal(t, 1, runs)
			}
		}
	})
}

// The length of this answer is that of the header of a gzip stream.
func TestACompressedAnswerIsNotTakenForCompleteByItsSize(t *testing.T) {
	const tenBytes = "not found\n"
	onBoth(t, func(t *testing.T, v version) {
		_, body := postTo(t, serve(t, v.build(app{
			use: chain(newLocks(t), "gzip idempotent"), handler: ways["an error"],
			onError: func(c echoContext, _ error) { c.String(http.StatusNotFound, tenBytes) },
		}), false))
		assert.Equal(t, tenBytes, body)
	})
}

func TestAnErrorHandlerThatChecksIsActiveOnceAndTheLoggerSeesTheError(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		for _, order := range []string{"track", "lock", "idempotent", "gzip track idempotent lock"} {
			var answers int
			var logged logLine
			logger := loggerLayer(true, func(line logLine) { logged = line })
			post(t.Context(), v.build(app{
				use: []layer{logger}, onRoute: chain(newLocks(t), order), handler: ways["an error"],
				onError: func(c echoContext, err error) {
					if !c.response().committed {
						answers++
						answerAlways(c, err)
					}
				},
			}))
			assert.Equal(t, 1, answers, order)
			assert.Equal(t, http.StatusPaymentRequired, logged.Status, order)
			assert.Equal(t, errDeclined.Error(), logged.Err, order)
		}
	})
}

func TestAnErrorIsTranslatedForRepeatsTooIfThatHappensAfterIdempotent(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		for order, want := range map[string]int{"translate lock": 404, "idempotent translate lock": 404, "translate idempotent lock": 500} {
			router := v.route(newLocks(t), order, ways["an error to translate"])
			assert.Equal(t, want, post(t.Context(), router).Code, order)
			assert.Equal(t, want, post(t.Context(), router).Code, order)
		}
	})
}

func TestAnErrorThatNobodyAnswersIsNotReplayedAsASuccess(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		once := idempotentLayer(newLocks(t), user, httpguard.FreeKeyIf(func(int, http.Header) bool { return true }))
		router := v.build(app{onRoute: []layer{once}, handler: ways["an error"], onError: func(echoContext, error) {}})
		assert.Equal(t, http.StatusOK, post(t.Context(), router).Code, "as without holdfast")
		repeat := post(t.Context(), router)
		assert.Equal(t, http.StatusInternalServerError, repeat.Code)
		assert.Contains(t, repeat.Body.String(), `"code":"lost"`)
	})
}

func TestAnErrorAfterAWriteUnderTheResponseIsNotReplayedAsASuccess(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		router := v.route(newLocks(t), "idempotent", func(c echoContext) error {
			io.WriteString(c.response().beneath, "row")
			return errDeclined
		})
		post(t.Context(), router)
		assert.Equal(t, http.StatusInternalServerError, post(t.Context(), router).Code)
	})
}

func TestAnErrorHandlerThatRedirectsIsReplayed(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		router := v.build(app{
			onRoute: chain(newLocks(t), "idempotent"), handler: ways["an error"],
			onError: func(c echoContext, _ error) { c.Redirect(http.StatusSeeOther, "/declined") },
		})
		assert.Equal(t, http.StatusSeeOther, post(t.Context(), router).Code)
		assert.Equal(t, http.StatusSeeOther, post(t.Context(), router).Code)
	})
}

func TestA204WhoseBodyWasRefusedIsReplayed(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		router := v.route(newLocks(t), "idempotent lock", func(c echoContext) error { return c.JSON(http.StatusNoContent, nil) })
		assert.Equal(t, http.StatusNoContent, post(t.Context(), router).Code)
		assert.Equal(t, http.StatusNoContent, post(t.Context(), router).Code)
	})
}

func TestAnErrorBesideARefusedBodyIsNotReplayedAsASuccess(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		router := v.route(newLocks(t), "idempotent lock", func(c echoContext) error {
			return errors.Join(c.JSON(http.StatusNoContent, nil), errDeclined)
		})
		post(t.Context(), router)
		assert.Equal(t, http.StatusInternalServerError, post(t.Context(), router).Code)
	})
}

func TestAnErrorWithRetryAfterFreesTheKey(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		runs := 0
		router := v.route(newLocks(t), "idempotent lock", func(c echoContext) error {
			runs++
			return ways["an error after a header"](c)
		})
		assert.Equal(t, http.StatusTooManyRequests, post(t.Context(), router).Code)
		assert.Equal(t, http.StatusTooManyRequests, post(t.Context(), router).Code)
		assert.Equal(t, 2, runs)
	})
}

func TestIdempotentWorksWithAContextThatHasNoRouter(t *testing.T) {
	pay := echoguard.Idempotent(newLocks(t), user, time.Hour)(func(*echo5.Context) error { return errDeclined })
	assert.Equal(t, errDeclined, pay(echo5.NewContext(order42(t.Context(), ""), httptest.NewRecorder())))
}

func untilCancelled(c echoContext) error {
	<-c.Request().Context().Done()
	return c.Request().Context().Err()
}

func TestAnErrorAtTheDeadlineIsAnsweredAsWithoutHoldfast(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		for _, order := range []string{"timeout", "timeout lock", "lock timeout", "track timeout lock", "idempotent timeout lock"} {
			synctest.Test(t, func(t *testing.T) {
				w := post(t.Context(), v.route(newLocks(t), order, untilCancelled))
				assert.Equal(t, http.StatusServiceUnavailable, w.Code, order)
			})
		}
	})
}

func TestAnErrorHandlerSeesThatATimeoutInsideHasPassed(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		synctest.Test(t, func(t *testing.T) {
			var seen error
			post(t.Context(), v.build(app{
				use: chain(newLocks(t), "track timeout lock"), handler: untilCancelled,
				onError: func(c echoContext, _ error) { seen = c.Request().Context().Err() },
			}))
			assert.Equal(t, context.DeadlineExceeded, seen)
		})
	})
}

func TestTheErrorOfAnInnerLockIsAnsweredByTheErrorHandler(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		for _, order := range []string{"track", "lock", "track idempotent lock"} {
			synctest.Test(t, func(t *testing.T) {
				brief := newLocks(t, guard.MaxHold(time.Second))
				w := post(t.Context(), v.build(app{
					onRoute: chain(newLocks(t), order), onError: answerAlways,
					handler: func(c echoContext) error {
						return guard.Do(c.Request().Context(), brief.Name("stock"), func(ctx context.Context) error {
							<-ctx.Done()
							return ctx.Err()
						})
					},
				}))
				assert.Equal(t, http.StatusPaymentRequired, w.Code, order)
			})
		}
	})
}

func TestAnErrorHandlerDoesNotSayThatAHandlerHasNotRun(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		for order, want := range map[string]int{"lock": 500, "idempotent": 500, "track lock": 500, "track": 409, "skip": 409} {
			router := v.build(app{
				onRoute: chain(newLocks(t), order),
				handler: func(echoContext) error { return guard.ErrHeld },
				onError: func(c echoContext, err error) { httpguard.Error(c.writer(), c.Request(), err) },
			})
			assert.Equal(t, want, post(t.Context(), router).Code, order)
		}
	})
}

// The lock recognizes an overload only if it learns that such a handler has not finished its work.
func TestAnOverloadedRouteWhoseHandlerReturnsTheErrorOfItsDeadlineStaysUseful(t *testing.T) {
	load := peak.Load{Times: 5, Replicas: 1, Lasts: 20 * time.Second, Timeout: 5 * peak.Work}
	onBoth(t, func(t *testing.T, v version) {
		synctest.Test(t, func(t *testing.T) {
			result := load.PlayInBubble(t, func(ctx context.Context, locks *guard.Guard, work func(context.Context) error) error {
				post(ctx, v.route(locks, "lock", func(c echoContext) error { return work(c.Request().Context()) }))
				return nil
			})
			assert.GreaterOrEqual(t, result.Useful(), 0.85)
		})
	})
}

func TestACommitThatFailsAfterTheAnswerIsNoSuccess(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		failures := map[string]handler{"an error": func(echoContext) error { return errDeclined }}
		if v.major == 4 { // The Response of echo 5 keeps no trace of a second status.
			failures["JSON"] = func(c echoContext) error { return c.JSON(http.StatusInternalServerError, "not committed") }
		}
		for name, fail := range failures {
			for _, order := range []string{"lock", "idempotent", "track idempotent lock"} {
				router := v.route(newLocks(t), order, func(c echoContext) error {
					assert.NoError(t, c.JSON(http.StatusCreated, paid))
					return fail(c)
				})
				for range 2 {
					w := post(t.Context(), router)
					assert.Equal(t, http.StatusInternalServerError, w.Code, "%s under %s", name, order)
					assert.Contains(t, w.Body.String(), `"code":"lost"`, "%s under %s", name, order)
				}
			}
		}
	})
}

package fiberlock_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gofiber/fiber/v2"
	"github.com/gofiber/fiber/v2/middleware/compress"
	"github.com/gofiber/fiber/v2/middleware/idempotency"
	recovery "github.com/gofiber/fiber/v2/middleware/recover"
	"github.com/gofiber/fiber/v2/middleware/timeout"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/examples/fiberlock"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

var errDeclined = errors.New("the card was declined")

// answers are the ways in which a handler ends.
var answers = map[string]fiber.Handler{
	"text":              paid,
	"JSON":              func(c *fiber.Ctx) error { return c.Status(fiber.StatusCreated).JSON(fiber.Map{"paid": true}) },
	"the request":       func(c *fiber.Ctx) error { return c.Send(c.Body()) },
	"nothing":           func(*fiber.Ctx) error { return nil },
	"no content":        func(c *fiber.Ctx) error { return c.SendStatus(fiber.StatusNoContent) },
	"a redirect":        func(c *fiber.Ctx) error { return c.Redirect("/receipt") },
	"a stream":          func(c *fiber.Ctx) error { return c.SendStream(strings.NewReader("paid")) },
	"a status of 409":   func(c *fiber.Ctx) error { return c.SendStatus(fiber.StatusConflict) },
	"an error":          func(*fiber.Ctx) error { return errDeclined },
	"an error with 402": func(*fiber.Ctx) error { return fmt.Errorf("pay: %w", fiber.ErrPaymentRequired) },
	"no further route":  func(c *fiber.Ctx) error { return c.Next() },
	"a cookie": func(c *fiber.Ctx) error {
		c.Cookie(&fiber.Cookie{Name: "receipt", Value: "7"})
		return paid(c)
	},
}

func TestARequestWithoutAFaultIsAnsweredAsWithoutTheLock(t *testing.T) {
	same := func(t *testing.T, handler fiber.Handler) {
		want := post(t, route(recovery.New(), handler), "/orders/42")
		assert.Equal(t, want, post(t, route(recovery.New(), newShop(t).lock(), handler), "/orders/42"))
	}
	for name, handler := range answers {
		t.Run(name, func(t *testing.T) { same(t, handler) })
	}
	same(t, func(*fiber.Ctx) error { panic("boom") })
	same(t, func(*fiber.Ctx) error { return fiber.ErrServiceUnavailable })
	same(t, func(*fiber.Ctx) error { return fiber.NewError(40201, "a code for the program's own ErrorHandler") })
}

func TestTheHandlerHasTheLockItsTokenAndTheValuesOfTheRequest(t *testing.T) {
	type userKey struct{}
	s, outer := newShop(t), context.WithValue(t.Context(), userKey{}, "ann")
	app := route(func(c *fiber.Ctx) error {
		c.SetUserContext(outer)
		err := c.Next()
		assert.Equal(t, outer, c.UserContext())
		return err
	}, s.lock(), func(c *fiber.Ctx) error {
		free, err := guard.Try(t.Context(), s.orders.Name("42"), context.Cause)
		assert.NoError(t, err)
		assert.False(t, free)
		assert.Positive(t, fence.For(c.UserContext(), "order/42"))
		assert.Equal(t, "ann", c.UserContext().Value(userKey{}))
		return paid(c)
	})
	assert.Equal(t, "paid", post(t, app, "/orders/042").body)
	assert.Equal(t, "paid", post(t, app, "/orders/42").body, "the lock was released")
}

func TestARefusalIsThatOfHTTPGuard(t *testing.T) {
	for name, tc := range map[string]struct {
		prepare func(*testing.T, shop)
		id      string
		opts    []httpguard.Option
		status  int
		waits   time.Duration
	}{
		"held": {prepare: func(t *testing.T, s shop) { s.hold(t, "42") }, id: "42", status: 409, waits: 5 * time.Second},
		"held, with MaxWait": {
			prepare: func(t *testing.T, s shop) { s.hold(t, "42") }, id: "42", status: 409, waits: time.Second,
			opts: []httpguard.Option{httpguard.MaxWait(time.Second)},
		},
		"an outage": {prepare: func(_ *testing.T, s shop) { s.store.SetOutage(true) }, id: "42", status: 503, waits: 5 * time.Second},
		"closed":    {prepare: func(t *testing.T, s shop) { require.NoError(t, s.orders.Close(t.Context())) }, id: "42", status: 503},
		"a bad key": {prepare: func(*testing.T, shop) {}, id: "x", status: 400},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newShop(t)
				t.Cleanup(func() {
					s.store.SetOutage(false)
					assert.NoError(t, s.orders.Close(context.Background()))
				})
				tc.prepare(t, s)
				began := time.Now()
				got := post(t, route(s.lock(tc.opts...), paid), "/orders/"+tc.id)
				assert.Equal(t, tc.waits, time.Since(began))
				assert.Equal(t, tc.status, got.status)

				lock := httpguard.New(s.orders, httpguard.Int("id"), tc.opts...)
				want := postToNetHTTP(t, lock(http.HandlerFunc(paidOverNetHTTP)), "/orders/"+tc.id)
				assert.Equal(t, want.body, got.body)
				assert.Equal(t, want.header.Get("Content-Type"), got.header.Get("Content-Type"))
				assert.Len(t, got.header.Values("Retry-After"), len(want.header.Values("Retry-After")))
			})
		})
	}
}

func TestALostLockIsNeverAnsweredAsASuccess(t *testing.T) {
	for name, handler := range answers {
		for _, noticed := range []bool{true, false} {
			t.Run(fmt.Sprint(name, ", noticed before the release: ", noticed), func(t *testing.T) {
				s := newShop(t)
				outside := func(c *fiber.Ctx) error {
					c.Set("X-Request-Id", "7")
					c.Set("Cache-Control", "public")
					return c.Next()
				}
				lose := func(c *fiber.Ctx) error {
					c.Set("X-Receipt", "1")
					if noticed {
						require.NoError(t, s.store.Lose(s.orders.Name("42")))
					} else {
						require.NoError(t, s.store.Break(t.Context(), "order/42", fence.From(c.UserContext())))
					}
					return c.Next()
				}
				got := post(t, route(outside, s.lock(), lose, handler), "/orders/42")
				assert.Equal(t, http.StatusInternalServerError, got.status)
				assert.Equal(t, "lost", got.code())
				assert.Equal(t, http.Header{
					"Content-Type": {"application/problem+json"}, "Cache-Control": {"no-store"}, "X-Request-Id": {"7"},
				}, got.header)
			})
		}
	}
}

func TestALostLockReplacesACompressedResponseAndLogsTheHandlersError(t *testing.T) {
	s, logged := newShop(t), captureLog(t)
	app := route(s.lock(), compress.New(), func(c *fiber.Ctx) error {
		require.NoError(t, s.store.Lose(s.orders.Name("42")))
		if c.QueryBool("declined") {
			return errDeclined
		}
		return c.SendString(strings.Repeat("paid", 1000))
	})
	got := post(t, app, "/orders/42", "Accept-Encoding", "gzip")
	assert.Equal(t, "lost", got.code())
	assert.NotContains(t, got.header, "Content-Encoding")
	assert.Regexp(t, `^[^\n]*"outcome of a request is unknown"[^\n]*\n$`, logged.String(), "the handler has no error to log beside that")

	assert.Equal(t, "lost", post(t, app, "/orders/42?declined=true").code())
	assert.Contains(t, logged.String(), errDeclined.Error())
}

func TestAHandlerThatAShutdownCancelsSucceedsOnlyWithAStatusOfItsOwn(t *testing.T) {
	for name, want := range map[string]int{
		"JSON": 201, "no content": 204, "an error with 402": 402, "text": 500, "a stream": 500, "nothing": 500, "an error": 500,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newShop(t)
				drain, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				stopped := make(chan error)
				got := post(t, route(s.lock(), func(c *fiber.Ctx) error {
					go func() { stopped <- s.orders.Shutdown(drain) }()
					<-c.UserContext().Done()
					return c.Next()
				}, answers[name]), "/orders/42")
				assert.ErrorContains(t, <-stopped, "POST /orders/:id")
				assert.Equal(t, want, got.status)
				assert.Equal(t, want == http.StatusInternalServerError, got.code() == "lost")
			})
		})
	}
}

func TestHalfABodyAtADeadlineIsNoSuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		got := post(t, route(timeout.NewWithContext((*fiber.Ctx).Next, time.Second), s.lock(), func(c *fiber.Ctx) error {
			_, _ = c.WriteString("row 1")
			<-c.UserContext().Done()
			return nil
		}), "/orders/42")
		assert.Equal(t, "lost", got.code())
		require.NoError(t, s.orders.Close(t.Context()))
	})
}

func TestAHandlerThatGoesOnWithoutAnUnreachableLockMayAnswer(t *testing.T) {
	cutOff := newShop(t)
	cutOff.store.SetOutage(true)
	for name, want := range map[string]int{"text": 200, "a stream": 200, "nothing": 500} {
		got := post(t, route(newShop(t).lock(), func(c *fiber.Ctx) error {
			assert.ErrorIs(t, guard.Do(c.UserContext(), cutOff.orders.Name("stock").Wait(0), context.Cause), guard.ErrUnavailable)
			return c.Next()
		}, answers[name]), "/orders/42")
		assert.Equal(t, want, got.status, name)
	}
}

func TestAHandlerThatReturnsTheErrorOfAnotherLockInvitesNoRetry(t *testing.T) {
	skip := func(*http.Request) ([]string, error) { return nil, httpguard.ErrSkip }
	s, cutOff := newShop(t), newShop(t)
	s.hold(t, "stock")
	cutOff.store.SetOutage(true)
	for name, tc := range map[string]struct {
		lock  fiber.Handler
		inner guard.Name
		code  string
	}{
		"held":                     {s.lock(), s.orders.Name("stock"), "other"},
		"held, on a skipped route": {fiberlock.New(s.orders, skip), s.orders.Name("stock"), "other"},
		"its own":                  {s.lock(), s.orders.Name("42"), "other"},
		"unreachable":              {s.lock(), cutOff.orders.Name("stock"), "lost"},
	} {
		got := post(t, route(tc.lock, func(c *fiber.Ctx) error {
			return guard.Do(c.UserContext(), tc.inner.Wait(0), context.Cause)
		}), "/orders/42")
		assert.Equal(t, http.StatusInternalServerError, got.status, name)
		assert.Equal(t, tc.code, got.code(), name)
		assert.NotRegexp(t, "secret|stock|order", got.body, name)
	}
}

func TestAStaleTokenOfTheClientGives412(t *testing.T) {
	sent := http.Header{}
	httpguard.Present(sent, fence.Grant{Name: "stock", Token: 8})
	app := route(newShop(t).lock(), func(*fiber.Ctx) error { return &fence.StaleError{Name: "stock", Presented: 8, Seen: 9} })
	assert.Equal(t, http.StatusPreconditionFailed, post(t, app, "/orders/42", "Fencing-Token", sent.Get("Fencing-Token")).status)
	assert.Equal(t, http.StatusInternalServerError, post(t, app, "/orders/42").status)
}

func TestKeysReadWhatTheHandlerReads(t *testing.T) {
	s := newShop(t)
	authenticate := func(c *fiber.Ctx) error {
		c.Locals("user", "ann")
		return c.Next()
	}
	user := fiberlock.Key(func(c *fiber.Ctx) ([]string, error) { return []string{c.Locals("user").(string)}, nil })
	key := httpguard.Join(user, httpguard.PathValue("id"), httpguard.Header("Tenant"), httpguard.Query("cart"))
	app := route(authenticate, fiberlock.New(s.orders, key), func(c *fiber.Ctx) error {
		grant, err := fence.Require(c.UserContext())
		return errors.Join(err, c.SendString(grant.Name))
	})
	assert.Equal(t, s.orders.Name("ann", "a1", "acme", "7;8").String(), post(t, app, "/orders/%611?cart=7;8", "tenant", "acme").body)
	assert.Equal(t, http.StatusBadRequest, post(t, app, "/orders/1?cart=7", "Tenant", "acme", "Tenant", "other").status)
}

func TestWildcardsAndOptionalParametersAreKeys(t *testing.T) {
	for pattern, name := range map[string]string{"/files/*": "*", "/files/+": "+", "/files/:id?": "id"} {
		app := fiber.New()
		app.Post(pattern, fiberlock.New(newShop(t).orders, httpguard.PathValue(name)), func(c *fiber.Ctx) error {
			assert.Positive(t, fence.For(c.UserContext(), "order/a"), pattern)
			return paid(c)
		})
		assert.Equal(t, "paid", post(t, app, "/files/a").body, pattern)
		if name != "+" { // That one does not match an empty value.
			assert.Equal(t, http.StatusBadRequest, post(t, app, "/files/").status, pattern)
		}
	}
}

// refusalAsError keeps Fiber's idempotency and cache from storing a refusal. The package comment refers to it.
func refusalAsError(c *fiber.Ctx) error {
	err := c.Next()
	if err == nil && c.GetRespHeader("Retry-After") != "" {
		return fiber.NewError(c.Response().StatusCode())
	}
	return err
}

func TestFibersIdempotencyRepeatsARefusedRequestAndReplaysALostLock(t *testing.T) {
	s, runs := newShop(t), 0
	app := route(idempotency.New(), refusalAsError, s.lock(httpguard.MaxWait(0)), func(c *fiber.Ctx) error {
		runs++
		require.NoError(t, s.store.Lose(s.orders.Name("42")))
		return paid(c)
	})
	pay := func() response { return post(t, app, "/orders/42", "X-Idempotency-Key", strings.Repeat("7", 36)) }
	require.NoError(t, guard.Do(t.Context(), s.orders.Name("42"), func(context.Context) error {
		refusal := pay()
		assert.Equal(t, http.StatusConflict, refusal.status)
		assert.Contains(t, refusal.header, "Retry-After")
		return nil
	}))
	assert.Equal(t, "lost", pay().code())
	assert.Equal(t, "lost", pay().code())
	assert.Equal(t, 1, runs)
}

func TestARouteCanGoOnWithoutItsLock(t *testing.T) {
	s := newShop(t)
	s.store.SetOutage(true)
	app := route(s.lock(httpguard.MaxWait(0), httpguard.Respond(httpguard.ServeUnlocked)), paid)
	assert.Equal(t, "paid", post(t, app, "/orders/42").body)
}

// The package comment states this limit.
func TestAStreamWriterOutlivesTheLock(t *testing.T) {
	s, returned := newShop(t), make(chan struct{})
	app := route(func(c *fiber.Ctx) error {
		defer close(returned)
		return c.Next()
	}, s.lock(), func(c *fiber.Ctx) error {
		ctx := c.UserContext()
		c.Context().SetBodyStreamWriter(func(w *bufio.Writer) {
			<-returned
			assert.ErrorIs(t, ctx.Err(), context.Canceled)
			_, _ = fmt.Fprint(w, guard.Do(guard.Detach(ctx), s.orders.Name("42").Wait(0), context.Cause))
		})
		return nil
	})
	assert.Equal(t, "<nil>", post(t, app, "/orders/42").body, "the writer can take the lock again")
}

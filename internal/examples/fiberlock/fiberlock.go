// Package fiberlock puts locks on routes of Fiber 2, with the keys, the options, the wait and the statuses of
// httpguard.New.
//
// Make the lock the last middleware of its route, except for one that begins a database transaction, which has to
// commit before the release. Pass c.UserContext() to your work, because c.Context() has no token and is not cancelled
// when the lock is lost. Stop the server with locks.ShutdownWith(drain, app.ShutdownWithContext).
//
// # Errors
//
// A handler's error goes to Fiber's ErrorHandler after the release, but this package itself answers a refused inner lock
// and a stale token. After a lost lock, every response but a 5xx becomes 500 with the code "lost". After a deadline or a
// shutdown has cancelled the handler, so do a 200 and any error other than a *fiber.Error.
//
// # Limits
//
//   - What Fiber runs after the handler has returned is not locked: the reader of SendStream, the file of SendFile, the
//     function of SetBodyStreamWriter and a WebSocket. The handler's context is cancelled by then. Read the body first and
//     use c.Send, or give such work a context from guard.Detach and let it take the lock itself.
//   - Fiber does not notice a client that hangs up, so a waiting request still runs.
//   - A refusal says that the request was not processed, even if an earlier handler has worked and then called Next or
//     RestartRouting.
//   - There is no Idempotent and no Track. Fiber's own idempotency and cache go before the lock, and would store its
//     refusals. To prevent that, mount the function refusalAsError of fiberlock_test.go between them and the lock.
//
// A whole net/http handler in adaptor.HTTPHandler(lock(handler)) is locked too, but has no path values and is cancelled a
// minute after Fiber has begun to shut down. It needs Fiber's recover, or a response that breaks off ends the process.
package fiberlock

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"strings"

	"github.com/gofiber/fiber/v2"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// New is httpguard.New for Fiber. It calls c.Next under the lock, and the handlers after it find the lock's context in
// c.UserContext. The lock ends when they return, so it covers neither a body stream nor a WebSocket.
func New(locks *guard.Guard, key httpguard.Key, opts ...httpguard.Option) fiber.Handler {
	locked := httpguard.New(locks, key, opts...)(http.HandlerFunc(runNext))
	return func(c *fiber.Ctx) error {
		defer c.SetUserContext(c.UserContext()) // The middlewares outside get their own context back.
		var before fiber.Response
		c.Response().CopyTo(&before)

		call := &call{c: c, header: http.Header{}, status: http.StatusOK}
		locked.ServeHTTP(call, call.request())
		if call.header.Get(handlersOwn) != "" {
			return call.err
		}
		if call.err != nil {
			slog.ErrorContext(c.UserContext(), "fiberlock: the lock has answered in place of an error", "error", call.err)
		}
		before.CopyTo(c.Response())
		for name, values := range call.header {
			for _, value := range values {
				c.Set(name, value)
			}
		}
		return c.Status(call.status).Send(call.Bytes())
	}
}

// Key makes a key from the fiber.Ctx, for example from the user that authentication has left in c.Locals.
func Key(key func(*fiber.Ctx) ([]string, error)) httpguard.Key {
	return func(r *http.Request) ([]string, error) { return key(callOf(r).c) }
}

// handlersOwn is a header that never reaches the client. httpguard drops it when it replaces the handler's response.
const handlersOwn = "Handlers-Own"

// runNext reports to httpguard how the handler has ended. The response itself stays with Fiber.
func runNext(w http.ResponseWriter, r *http.Request) {
	call := callOf(r)
	call.c.SetUserContext(r.Context())
	call.err = call.c.Next()

	// Without a status, httpguard answers 500 if the handler was interrupted.
	switch chosen, hasStatus := errors.AsType[*fiber.Error](call.err); {
	case hasStatus:
		w.WriteHeader(chosen.Code)
	case errors.Is(call.err, fence.ErrStale):
		httpguard.Error(w, r, call.err)
		return
	case errors.Is(call.err, guard.ErrHeld), errors.Is(call.err, guard.ErrNested): // Fiber would send the lock's name.
		httpguard.Error(w, r, errors.New("the handler was refused another lock"))
		return
	case call.err == nil && hasAnswered(r.Context(), call.c.Response()):
		w.WriteHeader(call.c.Response().StatusCode())
	}
	w.Header().Set(handlersOwn, "true")
}

// hasAnswered does not trust a 200 once ctx has ended. That status is the default, and the body may be half written.
func hasAnswered(ctx context.Context, response *fiber.Response) bool {
	if response.StatusCode() != fiber.StatusOK {
		return true
	}
	hasBody := response.IsBodyStream() || len(response.Body()) > 0
	return hasBody && ctx.Err() == nil
}

// call is one request. As an http.ResponseWriter it records what httpguard answers.
type call struct {
	bytes.Buffer
	header http.Header
	status int

	c   *fiber.Ctx
	err error // The handler has returned it.
}

func (call *call) Header() http.Header    { return call.header }
func (call *call) WriteHeader(status int) { call.status = status }

type callKey struct{}

func callOf(r *http.Request) *call { return r.Context().Value(callKey{}).(*call) }

// request has what keys read. The body stays with Fiber.
func (call *call) request() *http.Request {
	c := call.c
	r := &http.Request{
		Method: c.Method(), Host: c.Hostname(), Header: c.GetReqHeaders(), Body: http.NoBody,
		URL:     &url.URL{Path: c.Path(), RawQuery: c.Context().QueryArgs().String()},
		Pattern: strings.ReplaceAll(c.Route().Path, "?", ""), // A missing optional parameter then gives 400.
	}
	for _, name := range append([]string{"*", "+"}, c.Route().Params...) {
		r.SetPathValue(name, c.Params(name))
	}
	return r.WithContext(context.WithValue(c.UserContext(), callKey{}, call))
}

package adapter

import "net/http"

// lendResponse gives the handlers a Response that writes to guarded, which is the writer of httpguard.
func (x *exchange) lendResponse(guarded http.ResponseWriter) {
	x.handler = handlerWriter{next: guarded, exchange: x}
	x.inner = x.echo.NewResponse(&x.handler)
	x.inner.copyState(x.outer)
	x.inner.Self.Before(x.handler.noteCommit)
	x.lent = x.inner.Self
	if x.wrappedOutside() {
		x.lent = &hintsPast{x.inner.Self, x.inner}
	}
	x.echo.SetWriter(x.lent)
}

// restoreWriter runs before httpguard sends the response, so that the hooks outside find their own Response.
func (x *exchange) restoreWriter() {
	x.left = x.echo.Writer()
	x.echo.SetWriter(x.client.outside)
}

// takeResponseBack lets the middlewares outside and the error handler go on from where the handlers have stopped.
func (x *exchange) takeResponseBack() {
	x.handler.next = muted{x.header}
	if x.answered || x.notes.Replaced {
		x.outermost.settled = true
	}
	switch {
	case x.outermost.settled && x.err != nil:
		x.closeResponse()
	case x.notes.Replaced, x.notes.Bypassed, x.discarded(): // The handlers' Response is not what the client has got.
	default:
		x.passStateOn()
		x.passWrappersOn()
		x.passHooksOn()
	}
}

// discarded reports whether httpguard has dropped what the handlers wrote before a panic.
func (x *exchange) discarded() bool { return !x.returned && x.begun() && !x.client.begun() }

// wrappedOutside reports whether the middleware has found a wrapper around the Response. Only echo 5 allows that.
func (x *exchange) wrappedOutside() bool {
	return x.client.outside != http.ResponseWriter(x.outer.Self)
}

// passStateOn gives the outer Response the state that it would have if the handlers had used it. Behind a wrapper
// it has counted that wrapper's output, which must stay.
func (x *exchange) passStateOn() {
	switch {
	case !x.wrappedOutside():
		x.outer.copyState(x.inner)
	case !*x.inner.Committed:
		*x.outer.Status = *x.inner.Status
	}
}

// passWrappersOn keeps the wrappers that the handlers have left under or around their Response, as
// echo.WrapMiddleware does. The answer to an error has to pass through them.
func (x *exchange) passWrappersOn() {
	if under := *x.inner.Writer; under != http.ResponseWriter(&x.handler) {
		x.handler.next, *x.outer.Writer = *x.outer.Writer, under
	}
	*x.inner.Writer = x.client.outside
	if around := x.left; around != x.lent {
		x.echo.SetWriter(around)
	}
}

// passHooksOn runs the handlers' hooks, such as one that saves a session, when the response is written outside.
// echo does not export them, so they are triggered by writes that lead nowhere.
func (x *exchange) passHooksOn() {
	inner, outer := x.inner, x.outer
	if *inner.Committed {
		return
	}
	outer.Self.Before(func() {
		if x.handler.committed { // The answer is passing through the handlers' Response, which has run its hooks.
			return
		}
		*inner.Writer = muted{x.header}
		inner.Self.WriteHeader(*outer.Status)
		*outer.Status = *inner.Status
		outer.Self.After(func() {
			*inner.Size = *outer.Size
			_, _ = inner.Self.Write(nil) // A muted writer has no errors.
		})
	})
}

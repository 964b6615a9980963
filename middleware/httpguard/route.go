package httpguard

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/httpadapter"
)

// Option configures the middleware that [New], [JSON], [Idempotent] or [Track] returns.
type Option func(*route)

// MaxWait limits how long a request waits for its lock, or under [JSON] for all of them together: 0 or more, default 5 s.
// 0 means not to wait. A request waits less if the guard's options say so, and never
// longer than until half of the server's WriteTimeout is over, so that the answer can still be sent.
// The same is true of ReadTimeout if the body cannot arrive until the handler reads it. It panics if d is negative.
//
// If the request's context has a deadline, the wait leaves the handler half of the time until then. With this option
// it leaves a tenth.
//
// Set it to half of the clients' timeout, which a request does not carry. Otherwise an overloaded route starts
// its handlers just before their clients hang up.
func MaxWait(d time.Duration) Option {
	if d < 0 {
		panic(fmt.Sprintf("httpguard: MaxWait(%v): want 0 or more", d))
	}
	return func(m *route) { m.maxWait, m.hasMaxWait = d, true }
}

// Respond replaces [Error] for all responses that are the middleware's own. f
// is called on the request's goroutine, before anything of the response was
// written, and writes all of it: if it writes nothing, the client gets a 200. err
// matches one of guard's errors, fence.ErrStale, [ErrBadRequest] or the error of
// the request's context. If it matches guard.ErrLost the handler has run,
// otherwise it has not and will not. [Idempotent] also passes [ErrKeyReused] and
// [ErrNotReplayable]. It panics if f is nil.
//
// f can read the request's whole body. There are two exceptions: a body that was not read ahead in full
// lacks what the handler has consumed, and one that the middleware could not read ends with that error.
// To run the handler in spite of an outage, f calls [ServeUnlocked].
func Respond(f func(w http.ResponseWriter, r *http.Request, err error)) Option {
	if f == nil {
		panic("httpguard: Respond: the function is nil")
	}
	return func(m *route) { m.respond = f }
}

// New returns a middleware that runs a handler while it holds the lock locks.Name(k...),
// where k is what key returns for the request. Routes with the same names exclude each
// other.
//
// Like [http.ServeMux.Handle], New panics if it is used wrongly: if locks, key or the
// handler is nil, or if locks has an option that is out of range. It also panics if the handler is an
// [http.TimeoutHandler], which returns while its own handler goes on, and so belongs outside the lock.
//
// The handler's ResponseWriter is a wrapper that keeps the end of the response back until the
// lock is released. It has Unwrap and, if the original has them, [http.Flusher], [http.Hijacker],
// [http.Pusher] and CloseNotify. Panics of the handler propagate after the lock is released.
//
// The middleware and its handlers are safe for concurrent use if key is.
func New(locks *guard.Guard, key Key, opts ...Option) func(http.Handler) http.Handler {
	if locks == nil {
		panic("httpguard: New: the guard is nil")
	}
	if key == nil {
		panic("httpguard: New: the key is nil")
	}
	newRoute := routes(locks, key, opts)
	return func(next http.Handler) http.Handler {
		refuseTimeoutHandler("New", next)
		return newRoute(next)
	}
}

// routes checks what all middlewares are given, and returns a function that makes the route of a handler.
func routes(locks *guard.Guard, key Key, opts []Option) func(http.Handler) *route {
	if err := locks.Err(); err != nil {
		panic(err)
	}
	base := route{locks: locks, key: key, maxWait: 5 * time.Second, ahead: 64 << 10, respond: Error, logged: new(sync.Map)}
	for _, o := range opts {
		o(&base)
	}
	return func(next http.Handler) *route {
		if next == nil {
			panic("httpguard: the handler is nil")
		}
		m := base
		m.next = next
		if isPlaceholderOfFiber(next) || isMountedByFiber() {
			m.logMistake("", "httpguard: a route cannot be protected", errFibersAdaptor)
			m.mistake = errFibersAdaptor
		}
		return &m
	}
}

// route is one handler under a lock.
type route struct {
	locks      *guard.Guard
	key        Key
	maxWait    time.Duration
	hasMaxWait bool // The program has chosen maxWait.
	ahead      int64
	respond    func(http.ResponseWriter, *http.Request, error)
	frees      []func(status int, header http.Header) bool
	next       http.Handler
	mistake    error     // If it is set, the handler would run unprotected, so each request that needs the middleware is refused.
	logged     *sync.Map // It has the patterns whose mistake was logged. The routes of one middleware share it.
}

// demand is what a route has found out about a request before it waits.
type demand struct {
	began     time.Time
	names     []guard.Name  // The route may change this slice.
	body      io.ReadCloser // It replaces that of the request, which may have been read ahead.
	isPending bool          // The rest of the body arrives only once the handler reads it.
	err       error         // The request gets no locks for this reason, which may be ErrSkip.
}

func (m *route) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	d := demand{began: time.Now(), names: make([]guard.Name, 1), body: r.Body}
	d.names[0], d.err = m.name(r)
	if d.err == nil {
		d.body, d.isPending, d.err = readAhead(r, m.ahead)
	}
	m.serve(w, r, d)
}

// serve runs the handler under the locks of d, or refuses the request.
func (m *route) serve(w http.ResponseWriter, r *http.Request, d demand) {
	if errors.Is(d.err, ErrSkip) {
		m.next.ServeHTTP(w, r)
		return
	}
	if d.err != nil {
		m.refuse(w, r, d.body, d.err)
		return
	}
	x := m.newExchange(w, r, d.body)
	ctx, _ := labelled(r)
	wait := m.patience(ctx, d.began, d.isPending)
	for i, name := range d.names {
		d.names[i] = name.Wait(wait)
	}
	switch err := guard.All(x.asHandler(ctx), d.names, x.run); {
	case x.ran:
		x.answer(err)
	case refusedByOutage(err):
		f := &fallback{route: m, names: d.names, body: d.body, notes: httpadapter.NotesOf(w)}
		f.offer(w, r, err)
	default:
		m.refuse(w, r, d.body, err)
	}
}

// run keeps http.ErrAbortHandler from the lock: with it a handler asks the
// server for something, and it is no failure of the work.
func (m *route) run(w http.ResponseWriter, r *http.Request) (aborted bool) {
	defer func() {
		switch p := recover(); p {
		case nil:
		case http.ErrAbortHandler:
			aborted = true
		default:
			panic(p) // from here, so that the stack still shows where it began
		}
	}()
	m.next.ServeHTTP(w, r)
	return false
}

// name is the lock of the request. What the request lacks is found here, before
// the store hears of it.
func (m *route) name(r *http.Request) (guard.Name, error) {
	parts, err := m.key(r)
	if err := m.keyError(err); err != nil {
		return guard.Name{}, err
	}
	n := m.locks.Name(parts...)
	return n, checkName(n)
}

// keyError returns what becomes of a request whose [Key], or function of [JSON], has returned err, which may be nil.
func (m *route) keyError(err error) error {
	switch {
	case errors.Is(err, ErrSkip):
		return err
	case m.mistake != nil:
		return m.mistake
	case err == nil, errors.Is(err, ErrBadRequest), errors.Is(err, guard.ErrInvalid):
		return err
	}
	return fmt.Errorf("%w: %w", ErrBadRequest, err)
}

// patience is how long the request may wait. Both the context and the server may end it without an
// answer, and the handler needs some of the time too, also to read the body if it has to.
func (m *route) patience(ctx context.Context, began time.Time, reads bool) time.Duration {
	d := m.maxWait
	if by, ok := ctx.Deadline(); ok {
		left := time.Until(by)
		forHandler := left / 2
		if m.hasMaxWait {
			forHandler = left / 10
		}
		d = min(d, left-forHandler)
	}
	s, ok := ctx.Value(http.ServerContextKey).(*http.Server)
	if ok && s.WriteTimeout > 0 {
		d = min(d, s.WriteTimeout/2-time.Since(began))
	}
	if ok && s.ReadTimeout > 0 && reads {
		d = min(d, s.ReadTimeout/2-time.Since(began))
	}
	return max(d, 0)
}

// errStopped marks a request that the program cancelled, at a shutdown for instance. Its client is
// still there, and sends it again if it is told to. net/http gives no cause for a client that left.
var errStopped = errors.New("httpguard: the server stopped the request")

func (m *route) refuse(w http.ResponseWriter, r *http.Request, body io.ReadCloser, err error) {
	//nolint:errorlint // the cause that signal.NotifyContext gives matches Canceled too
	if cause := context.Cause(r.Context()); errors.Is(err, context.Canceled) && cause != nil && cause != context.Canceled {
		err = fmt.Errorf("%w: %w", errStopped, notProcessed(err))
	}
	if errors.Is(err, guard.ErrInvalid) {
		m.logMistake(r.Pattern, "httpguard: a route cannot be locked", err)
		err = reportedError{err}
	}
	ctx := r.Context()
	if mayHaveRun(r, err) { // Only the work around this middleware has run, and not its handler.
		ctx = context.WithValue(ctx, begunKey{}, false)
	}
	if errors.Is(err, ErrBadRequest) {
		ctx = context.WithValue(ctx, unusableKey{}, err)
	}
	m.callRespond(ctx, w, r, body, err)
}

// callRespond gives the function of [Respond] a copy of r with ctx and body.
func (m *route) callRespond(ctx context.Context, w http.ResponseWriter, r *http.Request, body io.ReadCloser, err error) {
	inner := r.WithContext(ctx)
	inner.Body = rewound(body)
	defer handBack(r, inner)
	m.respond(w, inner, err)
}

// handBack copies what others expect in the request that they passed in: the
// pattern, by which they name the route, and the form, whose files the server
// removes.
func handBack(r, inner *http.Request) {
	r.Pattern = inner.Pattern
	r.MultipartForm = inner.MultipartForm
}

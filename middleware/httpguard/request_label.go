package httpguard

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"

	"github.com/holdfast-go/holdfast/internal/scope"
)

// label names a request in the error of a shutdown. All middlewares of the request share it, since the outer
// ones see the request before the router has found its pattern.
type label struct {
	method string

	mu    sync.Mutex
	route string // It is the router's pattern without the method, or the path until that is known.
}

// labelled returns the context of r with a label, and that label.
func labelled(r *http.Request) (context.Context, *label) {
	ctx := r.Context()
	l, shared := scope.Request(ctx).(*label)
	if !shared {
		l = newLabel(r)
		ctx = scope.WithRequest(ctx, l)
	}
	l.adoptPattern(r)
	return ctx, l
}

// newLabel copies the method and the path in one allocation. A shutdown reads them after the request has
// ended, when Fiber's adaptor has reused their bytes.
func newLabel(r *http.Request) *label {
	var path string
	if r.URL != nil {
		path = r.URL.Path
	}
	both := r.Method + " " + path
	return &label{method: both[:len(r.Method)], route: both[len(r.Method)+1:]}
}

// adoptPattern ignores the pattern of a whole subtree, which says less than the path.
func (l *label) adoptPattern(r *http.Request) {
	subtree := strings.HasSuffix(r.Pattern, "/") || strings.HasSuffix(r.Pattern, "/*")
	if r.Pattern == "" || subtree {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.route = r.Pattern[strings.IndexAny(r.Pattern, " \t")+1:]
}

// String limits the length of what the client has chosen.
func (l *label) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return fmt.Sprintf("%.20s %.200s", l.method, l.route)
}

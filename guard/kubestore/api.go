package kubestore

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/timers"
)

const (
	maxResponse   = 64 << 20
	maxRetryAfter = time.Minute

	// maxLockPause replaces maxRetryAfter for the requests that locks need. A server that has been busy asks for up
	// to 32 s, even if it has room again, and all leases of the process would end meanwhile.
	//
	// Source: maxRetryAfter, https://github.com/kubernetes/apiserver/blob/master/pkg/util/flowcontrol/dropped_requests_tracker.go
	maxLockPause = 2 * time.Second
)

// api sends requests to the API server.
type api struct {
	connections       *connections
	server, namespace string
	login             storekit.Access

	// A starting API server throttles lists and watches while its cache fills, and a Role may leave
	// them out. Neither must affect renewals.
	gets, creates, updates, lists, namespaces, others kind
}

// kind is the history of one kind of request.
type kind struct {
	notBefore atomic.Pointer[time.Time] // from the last 429
	right
}

// create stands for the method of a PUT without a version, which needs a right of its own.
const create = "create"

func writeMethod(version string) string {
	if version == "" {
		return create
	}
	return http.MethodPut
}

func (a *api) kindOf(method, path string) *kind {
	switch {
	case method == create:
		return &a.creates
	case method == http.MethodPut:
		return &a.updates
	case method == http.MethodGet && strings.HasPrefix(path, a.path("/")):
		return &a.gets
	case strings.HasPrefix(path, a.path("?limit=")):
		return &a.lists
	case path == a.namespacePath():
		return &a.namespaces
	}
	return &a.others
}

// statusError is an answer other than success.
type statusError struct {
	code     int
	Message  string `json:"message"`
	Details  struct{ Kind string }
	Metadata struct{ Continue string }
}

func (e *statusError) Error() string {
	return fmt.Sprintf("the API server answered %d: %s", e.code, cmp.Or(e.Message, http.StatusText(e.code)))
}

// statusOf returns the zero status for any other error.
func statusOf(err error) statusError {
	if status, ok := errors.AsType[*statusError](err); ok {
		return *status
	}
	return statusError{}
}

func (e *statusError) noSuchLease() bool {
	return e.code == http.StatusNotFound && e.Details.Kind == "leases"
}

// conflict reports that another write came first. The server calls a PUT without a version invalid
// if the Lease exists.
func (e *statusError) conflict() bool {
	return e.code == http.StatusConflict ||
		e.code == http.StatusUnprocessableEntity && strings.Contains(e.Message, "metadata.resourceVersion")
}

func (a *api) path(rest string) string {
	return "/apis/coordination.k8s.io/v1/namespaces/" + a.namespace + "/leases" + rest
}

func (a *api) namespacePath() string { return "/api/v1/namespaces/" + a.namespace }

// do decodes a successful answer into out. The reading is also valid with a [statusError].
func (a *api) do(ctx context.Context, method, path string, body []byte, out any) (reading, error) {
	stream, at, err := a.open(ctx, method, path, body)
	if err != nil {
		return at, err
	}
	defer stream.Close()
	text, err := io.ReadAll(io.LimitReader(stream, maxResponse))
	if err == nil && out != nil {
		err = json.Unmarshal(text, out)
	}
	return at, err
}

// open repeats a request after a 429, which means that it was not carried out.
func (a *api) open(ctx context.Context, method, path string, body []byte) (io.ReadCloser, reading, error) {
	k := a.kindOf(method, path)
	if method == create {
		method = http.MethodPut
	}
	target, _, _ := strings.Cut(path, "&") // The selectors and cursors of lists vary.
	for {
		if err := k.awaitTurn(ctx); err != nil {
			return nil, reading{}, err
		}
		req, err := http.NewRequestWithContext(ctx, method, a.server+path, bytes.NewReader(body))
		if err != nil {
			return nil, reading{}, err
		}
		req.Header = http.Header{"Content-Type": {"application/json"}, "Accept": {"application/json"}, "User-Agent": {"holdfast"}}
		sent := time.Now()
		res, err := a.connections.do(req)
		if err != nil {
			return nil, reading{}, a.explain(k, target, err)
		}
		at := newReading(sent, res.Header)
		if res.StatusCode/100 == 2 {
			a.accepted(k, target)
			return res.Body, at, nil
		}
		status := &statusError{code: res.StatusCode}
		_ = json.NewDecoder(io.LimitReader(res.Body, 1<<16)).Decode(status) // A proxy may answer with anything.
		_ = res.Body.Close()
		if status.code != http.StatusTooManyRequests {
			return nil, at, a.explain(k, target, status)
		}
		seconds, _ := strconv.ParseInt(res.Header.Get("Retry-After"), 10, 32)
		asked := time.Duration(max(seconds, 1)) * time.Second
		k.notBefore.Store(new(time.Now().Add(min(asked, a.maxPause(k)))))
		// Repeating the request until the deadline would hide the 429, and report that the server did not answer.
		if endsBy(ctx, time.Now().Add(asked)) {
			return nil, reading{}, &statusError{code: http.StatusTooManyRequests}
		}
	}
}

// maxPause returns how long a kind of request pauses at most after a 429.
func (a *api) maxPause(k *kind) time.Duration {
	switch k {
	case &a.gets, &a.creates, &a.updates:
		return maxLockPause
	}
	return maxRetryAfter
}

// endsBy reports whether ctx has a deadline that is not after at.
func endsBy(ctx context.Context, at time.Time) bool {
	deadline, ok := ctx.Deadline()
	return ok && !at.Before(deadline)
}

// awaitTurn fails at once if ctx would end first, so that the caller learns the reason.
func (k *kind) awaitTurn(ctx context.Context) error {
	at := k.notBefore.Load()
	if at == nil || !time.Now().Before(*at) {
		return nil
	}
	if endsBy(ctx, *at) {
		return &statusError{code: http.StatusTooManyRequests}
	}
	select {
	case <-timers.After(time.Until(*at)):
		return nil
	case <-ctx.Done():
		return &statusError{code: http.StatusTooManyRequests}
	}
}

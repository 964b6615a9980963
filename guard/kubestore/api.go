package kubestore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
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
)

const (
	maxResponse   = 64 << 20
	maxRetryAfter = time.Minute

	role = `{"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role", "metadata": {"name": "holdfast", "namespace": %q}, ` +
		`"rules": [{"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": ["get", "list", "watch", "create", "update", "delete"]}]}`
)

// api sends requests to the API server.
type api struct {
	client            *http.Client
	server, namespace string
	reached           atomic.Bool // A request has worked.

	// A starting API server throttles lists and watches while its cache fills, and a Role may leave
	// them out. Neither must affect renewals.
	gets, puts, lists, others kind
}

// kind is the history of one kind of request.
type kind struct {
	notBefore atomic.Pointer[time.Time] // from the last 429
	worked    atomic.Bool
}

func (a *api) kindOf(method, path string) *kind {
	switch {
	case method == http.MethodPut:
		return &a.puts
	case method == http.MethodGet && strings.HasPrefix(path, a.path("/")):
		return &a.gets
	case strings.HasPrefix(path, a.path("?limit=")):
		return &a.lists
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
	for k := a.kindOf(method, path); ; {
		if err := k.awaitTurn(ctx); err != nil {
			return nil, reading{}, err
		}
		req, err := http.NewRequestWithContext(ctx, method, a.server+path, bytes.NewReader(body))
		if err != nil {
			return nil, reading{}, err
		}
		req.Header = http.Header{"Content-Type": {"application/json"}, "Accept": {"application/json"}, "User-Agent": {"holdfast"}}
		sent := time.Now()
		res, err := a.client.Do(req)
		if err != nil {
			return nil, reading{}, a.explain(k, err)
		}
		at := newReading(sent, res.Header)
		if res.StatusCode/100 == 2 {
			a.reached.Store(true)
			k.worked.Store(true)
			return res.Body, at, nil
		}
		status := &statusError{code: res.StatusCode}
		_ = json.NewDecoder(io.LimitReader(res.Body, 1<<16)).Decode(status) // A proxy may answer with anything.
		_ = res.Body.Close()
		if status.code != http.StatusTooManyRequests {
			return nil, at, a.explain(k, status)
		}
		seconds, _ := strconv.ParseInt(res.Header.Get("Retry-After"), 10, 32)
		k.notBefore.Store(new(time.Now().Add(min(time.Duration(max(seconds, 1))*time.Second, maxRetryAfter))))
	}
}

// awaitTurn fails at once if ctx would end first, so that the caller learns the reason.
func (k *kind) awaitTurn(ctx context.Context) error {
	at := k.notBefore.Load()
	if at == nil || !time.Now().Before(*at) {
		return nil
	}
	if deadline, ok := ctx.Deadline(); ok && !at.Before(deadline) {
		return &statusError{code: http.StatusTooManyRequests}
	}
	select {
	case <-time.After(time.Until(*at)):
		return nil
	case <-ctx.Done():
		return &statusError{code: http.StatusTooManyRequests}
	}
}

// explain takes a refusal for permanent only if such a request has never worked. An API server that
// is starting refuses valid accounts for a moment, which must not end a leader's campaign.
func (a *api) explain(k *kind, err error) error {
	status := statusOf(err)
	if status.code == http.StatusForbidden {
		err = fmt.Errorf("%w; if a right is missing, bind this Role to the account: "+role, err, a.namespace)
	}
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case k.worked.Load():
	case status.code == http.StatusForbidden, status.code == http.StatusNotFound && !status.noSuchLease():
		return storekit.Unsupported(err)
	case status.code == http.StatusBadRequest, status.code == http.StatusUnprocessableEntity:
		return storekit.Permanent(err)
	case a.reached.Load():
	case untrusted, errors.Is(err, http.ErrSchemeMismatch), status.code == http.StatusUnauthorized:
		return storekit.Permanent(err)
	}
	return err
}

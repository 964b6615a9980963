package kubestore_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/kubestore"
)

type object = map[string]any

// mock keeps one Lease and compares no versions. internal/lab/stores/kubestore has the tests on a real server.
type mock struct {
	*testing.T
	mu        sync.Mutex
	lease     string
	put       string        // the body of the last write
	ahead     time.Duration // of the local clock
	intercept func(http.ResponseWriter, *http.Request) (answered bool)
}

func withMock(t *testing.T, test func(*mock)) {
	synctest.Test(t, func(t *testing.T) { test(&mock{T: t}) })
}

func (m *mock) RoundTrip(r *http.Request) (*http.Response, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	w, now := httptest.NewRecorder(), time.Now().Add(m.ahead).UTC().Truncate(time.Second)
	w.Header().Set("Date", now.Format(http.TimeFormat))
	switch {
	case m.intercept != nil && m.intercept(w, r):
	case isCollection(r):
		w.WriteString(`{}`)
	case r.Method == http.MethodPut:
		body, _ := io.ReadAll(r.Body)
		var lease object
		json.Unmarshal(body, &lease)
		metadata := lease["metadata"].(object)
		metadata["uid"], metadata["resourceVersion"] = "u", "1"
		metadata["managedFields"] = []object{{"time": now, "fieldsV1": object{"f:spec": object{"f:renewTime": object{}}}}}
		if err := json.NewEncoder(w).Encode(lease); err != nil {
			return nil, err
		}
		if !r.URL.Query().Has("dryRun") {
			m.put, m.lease = string(body), w.Body.String()
		}
	case m.lease == "":
		answer(w, http.StatusNotFound, `{"details": {"kind": "leases"}}`)
	default:
		w.WriteString(m.lease)
	}
	return w.Result(), nil
}

func isCollection(r *http.Request) bool { return strings.HasSuffix(r.URL.Path, "/leases") }

func answer(w http.ResponseWriter, code int, body string) bool {
	w.WriteHeader(code)
	io.WriteString(w, body)
	return true
}

func (m *mock) store() *kubestore.Store {
	s, err := kubestore.New(&http.Client{Transport: m}, "https://mock.invalid", "shop")
	require.NoError(m, err)
	m.Cleanup(func() { s.Close() })
	return s
}

func (m *mock) try(s guard.Store, owner string) (guard.Lease, error) {
	defer synctest.Wait() // A sweep may follow.
	return s.Acquire(m.Context(), guard.Request{Name: "jobs/Report", Owner: owner, TTL: 15 * time.Second, Label: "pod-1"})
}

func (m *mock) acquire(s guard.Store, owner string) guard.Lease {
	m.Helper()
	l, err := m.try(s, owner)
	require.NoError(m, err)
	return l
}

func (m *mock) refused(s guard.Store) *guard.HeldError {
	m.Helper()
	_, err := m.try(s, "rival")
	var held *guard.HeldError
	require.ErrorAs(m, err, &held)
	return held
}

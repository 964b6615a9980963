package httpguard_test

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// The lock that lets a duplicate wait has a new name for each request, and a fence never drops a mark.
func TestLocksAroundIdempotentAreFencedOnlyWithoutAnotherInside(t *testing.T) {
	type middleware = func(http.Handler) http.Handler
	locks, err := guard.New(memstore.New())
	require.NoError(t, err)
	key := httpguard.Header("Idempotency-Key")
	a, b, c := httpguard.New(locks.Class("a"), key), httpguard.New(locks.Class("b"), key), httpguard.New(locks.Class("c"), key)
	once := httpguard.Idempotent(locks.Class("payment"), key, time.Hour)

	for id, tc := range map[string]struct {
		chain []middleware
		want  []string
	}{
		"1": {[]middleware{a, once, b}, []string{"b/1"}},
		"2": {[]middleware{a, once, b, c}, []string{"b/2", "c/2"}},
		"3": {[]middleware{a, once}, []string{"a/3"}},
		"4": {[]middleware{a, b, once}, []string{"a/4", "b/4"}},
		"5": {[]middleware{a, b}, []string{"a/5", "b/5"}},
		"6": {[]middleware{once}, nil},
	} {
		var got []string
		var h http.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			grants, _ := fence.Grants(r.Context())
			for _, grant := range grants {
				got = append(got, grant.Name)
			}
			w.WriteHeader(http.StatusCreated)
		})
		for _, wrap := range slices.Backward(tc.chain) {
			h = wrap(h)
		}
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", nil)
		r.Header.Set("Idempotency-Key", id)
		h.ServeHTTP(w, r)
		require.Equal(t, http.StatusCreated, w.Code, id)
		assert.Equal(t, tc.want, got, id)
	}
}

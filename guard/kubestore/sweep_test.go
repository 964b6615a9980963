package kubestore_test

import (
	"fmt"
	"net/http"
	"path"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// A Lease that client-go has taken over keeps its label, and is never deleted. A page of them must not
// hide the idle ones for good.
func TestSweepGetsPastLeasesThatAnotherProgramHasTakenOver(t *testing.T) {
	withMock(t, func(m *mock) {
		var leases, want, deleted []string
		for i := range 300 {
			name, holder := fmt.Sprint("lease-", i), ""
			if i < 100 {
				holder = "client-go"
			} else if len(want) < 64 {
				want = append(want, name)
			}
			record := fmt.Sprintf(`{"format": 1, "name": %q, "updated": "1999-01-01T00:00:00Z"}`, name)
			leases = append(leases, fmt.Sprintf(`{"metadata": {"name": %q, "resourceVersion": "1", "annotations": {"holdfast-record": %q}},
				"spec": {"holderIdentity": %q, "leaseDurationSeconds": 15}}`, name, record, holder))
		}
		pages := 0
		m.intercept = func(w http.ResponseWriter, r *http.Request) bool {
			if r.Method == http.MethodDelete {
				deleted = append(deleted, path.Base(r.URL.Path))
				return true
			}
			if !isCollection(r) {
				return false
			}
			pages++
			first, _ := strconv.Atoi(r.URL.Query().Get("continue")) // The first cursor is empty.
			end, next := first+64, strconv.Itoa(first+64)
			if end >= len(leases) {
				end, next = len(leases), ""
			}
			return answer(w, http.StatusOK, fmt.Sprintf(`{"metadata": {"continue": %q}, "items": [%s]}`, next, strings.Join(leases[first:end], ",")))
		}
		m.acquire(m.store(), "owner")
		assert.ElementsMatch(m, want, deleted)
		assert.Equal(m, 3, pages, "the sweep stops reading once it has 64 idle Leases")
	})
}

package httpguard_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// spelled returns a request that has id in its path, its query and the header Order.
func spelled(id string) *http.Request {
	r := keyed(http.MethodPost, "/?id="+url.QueryEscape(id), "")
	r.SetPathValue("id", id)
	r.Header.Set("Order", id)
	return r
}

// statusBeside returns the status that second gets while the handler of first is running.
func statusBeside(t *testing.T, key httpguard.Key, first, second *http.Request) (status int) {
	lock := httpguard.New(inMemory(t), key, httpguard.MaxWait(0))
	answers(t, lock(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		w, _ := serve(lock(http.HandlerFunc(ok)), second)
		status = w.Code
	})), first, http.StatusOK)
	return status
}

func TestTheSpellingsOfAnIDExcludeEachOtherWithEveryKey(t *testing.T) {
	own := func(r *http.Request) ([]string, error) { return []string{r.PathValue("id")}, nil }
	for name, key := range map[string]httpguard.Key{
		"PathValue": httpguard.PathValue("id"), "Header": httpguard.Header("Order"), "Query": httpguard.Query("id"),
		"Join": httpguard.Join(byUser, httpguard.PathValue("id")), "the program's own": own,
	} {
		for ids, want := range map[[2]string]int{
			{"42", "042"}:                           http.StatusConflict,
			{"+42", "042"}:                          http.StatusConflict,
			{strings.ToUpper(orderUUID), orderUUID}: http.StatusConflict,
			{"042", "-042"}:                         http.StatusOK,
			{"Report", "report"}:                    http.StatusOK,
		} {
			assert.Equal(t, want, statusBeside(t, key, spelled(ids[0]), spelled(ids[1])), "%s %q", name, ids)
		}
	}
}

func TestAnEventStreamExcludesOtherSpellingsAndEndsWithItsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		events := spelled("042")
		events.Method = http.MethodGet
		events.Header.Set("Accept", "text/event-stream")
		key := httpguard.PathValue("id")
		assert.Equal(t, http.StatusConflict, statusBeside(t, key, events, spelled("42")))
		end := endOf(httpguard.New(inMemory(t), key), events.WithContext(hangingUpAfter(t, time.Second)), doNothing)
		assert.Equal(t, cancelledAfter(time.Second), end)
	})
}

func TestABusyNameInEitherSpellingInvitesARetryAndFreesTheIdempotencyKey(t *testing.T) {
	for _, busy := range []string{"42", "042"} {
		synctest.Test(t, func(t *testing.T) {
			locks := inMemory(t)
			h := stacked(locks, "track idempotent", httpguard.New(locks, httpguard.PathValue("id"))(http.HandlerFunc(ok)).ServeHTTP)
			job, err := guard.Acquire(t.Context(), locks.Name(busy))
			require.NoError(t, err)
			assert.NotEmpty(t, answers(t, h, spelled("042"), http.StatusConflict).Header().Get("Retry-After"))
			require.NoError(t, job.Release())
			answers(t, h, spelled("042"), http.StatusOK)
			require.NoError(t, locks.Close(t.Context()))
		})
	}
}

func TestCallersOfIdempotentThatDifferInSpellingStayApart(t *testing.T) {
	h := stacked(inMemory(t), "idempotent", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("User", r.Header.Get("User"))
	})
	for _, user := range []string{"7", "007"} {
		assert.Equal(t, user, answers(t, h, paymentWith("User", user), http.StatusOK).Header().Get("User"))
	}
}

func TestAnOverloadedRouteStaysUsefulWithAnUnusualSpelling(t *testing.T) {
	route := overloadedRoute{id: "007", giveUp: giveUpWith(http.StatusInternalServerError), options: longWait}
	assert.GreaterOrEqual(t, route.play(t).Useful(), 0.85)
}

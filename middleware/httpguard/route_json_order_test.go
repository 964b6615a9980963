package httpguard_test

import (
	"context"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

func TestJSONHoldsEachNameOnceInItsOwnAndInTheUsualSpelling(t *testing.T) {
	for body, want := range map[string][]string{
		`["1", "1"]`:      {"account/1"},
		`["01", "1"]`:     {"account/01", "account/1"},
		`["+1", "02"]`:    {"account/+1", "account/1", "account/02", "account/2"},
		`["ann", "Ann"]`:  {"account/ann", "account/Ann"},
		`["01", "001"]`:   {"account/01", "account/001", "account/1"},
		`["a/1", "a/01"]`: {"account/a%2F1", "account/a%2F01"},
	} {
		withBank(t, func(t *testing.T, b *bank) {
			answers(t, byList(b.locks)(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
				assert.ElementsMatch(t, want, b.held())
			})), withJSON(body), http.StatusOK)
		})
	}
}

// The routes take the ids in any spelling, and the jobs in the usual one. A deadlock would end in 409.
func TestRoutesAndJobsExcludeEachOtherWithoutADeadlock(t *testing.T) {
	const ambiguous = "12345678901234567890123456789012" // It is both a number and a UUID.
	spellings := [][]string{{"7", "07", "+7"}, {"10", "010", "10 "}, {"12345678-9012-3456-7890-123456789012", ambiguous}}
	withBank(t, func(t *testing.T, b *bank) {
		inUse := make([]sync.Mutex, len(spellings))
		work := func(ids ...int) {
			for _, id := range ids {
				require.True(t, inUse[id].TryLock(), "two holders")
				defer inUse[id].Unlock()
			}
			time.Sleep(3 * time.Millisecond)
		}
		var replicas sync.WaitGroup
		for seed := range uint64(6) {
			locks, err := guard.New(&link{Store: b.store})
			require.NoError(t, err)
			accounts, random := locks.Class("account"), rand.New(rand.NewPCG(seed, 0))
			anySpelling := func(id int) string { return spellings[id][random.IntN(len(spellings[id]))] }
			replicas.Go(func() {
				for range 60 {
					pair := random.Perm(len(spellings))[:2]
					one := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { work(pair[0]) })
					both := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { work(pair...) })
					answers(t, byAccounts(locks)(both), transferOf(anySpelling(pair[0]), anySpelling(pair[1])), http.StatusOK)
					answers(t, httpguard.New(accounts, httpguard.Query("id"))(one), spelled(anySpelling(pair[0])), http.StatusOK)
					usual := []guard.Name{accounts.Name(spellings[pair[0]][0]), accounts.Name(spellings[pair[1]][0])}
					assert.NoError(t, guard.All(t.Context(), usual, func(context.Context) error { work(pair...); return nil }))
				}
			})
		}
		replicas.Wait()
	})
}

// The other call begins while the request holds one name, and has asked for the next.
func TestARequestDoesNotDeadlockWithACallThatHasItsNamesInAnUnusualSpelling(t *testing.T) {
	upper := strings.ToUpper(orderUUID)
	for name, tc := range map[string]struct{ request, other [][]string }{
		"New for one of its ids":    {[][]string{{"account", "07"}, {"account", "1"}}, [][]string{{"account", "07"}}},
		"All with padded numbers":   {[][]string{{"account", "09"}, {"account", "010"}}, nil},
		"All with another class":    {[][]string{{"account", upper}, {"order", "7"}}, nil},
		"All with different owners": {[][]string{{"account", "ann", "07"}, {"account", "bob", "7"}}, nil},
	} {
		for _, delay := range []time.Duration{500 * time.Microsecond, 1500 * time.Microsecond, 2500 * time.Microsecond} {
			withBank(t, func(t *testing.T, b *bank) {
				here, err := guard.New(&link{Store: b.store})
				require.NoError(t, err)
				there, err := guard.New(&link{Store: b.store})
				require.NoError(t, err)
				var calls sync.WaitGroup
				calls.Go(func() {
					time.Sleep(delay)
					if tc.other != nil {
						answers(t, naming(there, namesOf(there, tc.other)...)(http.HandlerFunc(ok)), transferOf("1", "2"), http.StatusOK)
						return
					}
					assert.NoError(t, guard.All(t.Context(), namesOf(there, tc.request), func(context.Context) error { return nil }))
				})
				w, _ := serve(naming(here, namesOf(here, tc.request)...)(http.HandlerFunc(ok)), transferOf("1", "2"))
				assert.Equal(t, http.StatusOK, w.Code, name)
				calls.Wait()
			})
		}
	}
}

// namesOf makes a name of each list, whose first item is the class.
func namesOf(locks *guard.Guard, lists [][]string) (names []guard.Name) {
	for _, list := range lists {
		names = append(names, locks.Class(list[0]).Name(list[1:]...))
	}
	return names
}

// The manual states this limit. The request begins with 1000, and All with 0042.
func TestARequestAndAllWithAPaddedAndAnUnpaddedIDBlockEachOtherUntilMaxWait(t *testing.T) {
	withBank(t, func(t *testing.T, b *bank) {
		far, err := guard.New(&link{Store: b.store})
		require.NoError(t, err)
		var job sync.WaitGroup
		job.Go(func() {
			names := []guard.Name{far.Name("account", "0042"), far.Name("account", "1000")}
			assert.NoError(t, guard.All(t.Context(), names, func(context.Context) error { return nil }))
		})
		answers(t, byAccounts(far)(unreached(t)), transferOf("0042", "1000"), http.StatusConflict)
		job.Wait()
	})
}

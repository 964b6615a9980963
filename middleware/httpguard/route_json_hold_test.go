package httpguard_test

import (
	"context"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

func TestMaxWaitLimitsTheWaitForAllNamesTogether(t *testing.T) {
	for want, tc := range map[time.Duration]struct {
		route []httpguard.Option
		class []guard.Option
	}{
		5 * time.Second:  {},
		20 * time.Second: {route: []httpguard.Option{httpguard.MaxWait(20 * time.Second)}},
		2 * time.Second:  {class: []guard.Option{guard.Wait(2 * time.Second)}},
		0:                {route: []httpguard.Option{httpguard.MaxWait(0)}},
	} {
		withBank(t, func(t *testing.T, b *bank) {
			b.keepBusy("1", time.Second)
			b.keepBusy("2", time.Hour)
			began := time.Now()
			w := answers(t, byAccounts(b.locks, tc.route...)(unreached(t)), transferOf("2", "1"), http.StatusConflict)
			assert.Equal(t, want, time.Since(began))
			assert.NotEmpty(t, w.Header().Get("Retry-After"))
		}, tc.class...)
	}
}

// Each name becomes free a moment after the one before it, and so within the time that a healthy store may take.
func TestShortWaitsForManyNamesDoNotAddUpBeyondMaxWait(t *testing.T) {
	withBank(t, func(t *testing.T, b *bank) {
		var names []guard.Name
		for i := range 100 {
			id := strconv.Itoa(100 + i)
			b.keepBusy(id, time.Duration(i+1)*150*time.Millisecond)
			names = append(names, b.account(id))
		}
		began := time.Now()
		answers(t, naming(b.locks, names...)(unreached(t)), transferOf("1", "2"), http.StatusConflict)
		assert.InDelta(t, 5*time.Second, time.Since(began), float64(250*time.Millisecond))
	})
}

func TestFreeNamesAreStillTakenOnceMaxWaitIsOver(t *testing.T) {
	withBank(t, func(t *testing.T, b *bank) {
		far, err := guard.New(&link{Store: b.store})
		require.NoError(t, err)
		answers(t, byList(far, httpguard.MaxWait(10*time.Millisecond))(http.HandlerFunc(ok)), withJSON(idList(100)), http.StatusOK)
	})
}

func TestABusyAccountDoesNotUseUpTheIdempotencyKey(t *testing.T) {
	withBank(t, func(t *testing.T, b *bank) {
		runs := 0
		route := stacked(b.locks, "track idempotent", byAccounts(b.locks)(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			runs++
			w.WriteHeader(http.StatusCreated)
		})).ServeHTTP)
		b.keepBusy("2", 7*time.Second)
		answers(t, route, transferOf("1", "2"), http.StatusConflict)
		assert.NotContains(t, b.held(), "account/1")
		answers(t, route, transferOf("1", "2"), http.StatusCreated)
		answers(t, route, transferOf("1", "2"), http.StatusCreated)
		assert.Equal(t, 1, runs)
	})
}

func TestALockThatFindsARequestUnusableFreesItsIdempotencyKey(t *testing.T) {
	withoutType := transferOf("1", "2")
	withoutType.Header.Del("Content-Type")
	for status, unusable := range map[int]*http.Request{http.StatusUnsupportedMediaType: withoutType, http.StatusBadRequest: transferOf("1", "")} {
		withBank(t, func(t *testing.T, b *bank) {
			route := stacked(b.locks, "idempotent wrappers lock", byAccounts(b.locks)(http.HandlerFunc(ok)).ServeHTTP)
			answers(t, route, unusable, status)
			answers(t, route, transferOf("1", "2"), http.StatusOK)
		})
	}
	withBank(t, func(t *testing.T, b *bank) {
		route := stacked(b.locks, "idempotent", httpguard.New(b.locks, httpguard.Header("Order"))(http.HandlerFunc(ok)).ServeHTTP)
		answers(t, route, payment(), http.StatusBadRequest)
		answers(t, route, paymentWith("Order", "42"), http.StatusOK)
	})
}

func TestAnyOtherAnswerToAnUnusableRequestIsReplayed(t *testing.T) {
	badRequest := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadRequest) }
	acceptAnyway := httpguard.Respond(func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusAccepted) })
	for name, handlerWith := range map[string]func(*guard.Guard) http.HandlerFunc{
		"the handler's own 400": func(locks *guard.Guard) http.HandlerFunc {
			return naming(locks, locks.Name("1"))(http.HandlerFunc(badRequest)).ServeHTTP
		},
		"a success of Respond": func(locks *guard.Guard) http.HandlerFunc {
			return byAccounts(locks, acceptAnyway)(unreached(t)).ServeHTTP
		},
		"the 400 of a batch whose sub-request was unusable": func(locks *guard.Guard) http.HandlerFunc {
			return func(w http.ResponseWriter, r *http.Request) {
				answers(t, byAccounts(locks)(unreached(t)), r, http.StatusBadRequest)
				badRequest(w, r)
			}
		},
	} {
		withBank(t, func(t *testing.T, b *bank) {
			route := stacked(b.locks, "idempotent", handlerWith(b.locks))
			first, _ := serve(route, transferOf("1", ""))
			repeat := answers(t, route, transferOf("1", ""), first.Code)
			assert.Equal(t, "true", repeat.Header().Get("Idempotent-Replayed"), name)
		})
	}
}

func TestTheLossOfAnyNameGives500Lost(t *testing.T) {
	captureLog(t)
	for _, lost := range []string{"1", "2", "02"} {
		withBank(t, func(t *testing.T, b *bank) {
			route := byAccounts(b.locks)(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				assert.NoError(t, b.store.Lose(b.account(lost)))
				assert.ErrorIs(t, context.Cause(r.Context()), guard.ErrLost)
				synctest.Wait()
				assert.Len(t, b.held(), 2, "the other names are held until the handler returns")
				w.WriteHeader(http.StatusCreated)
			}))
			assert.Equal(t, "lost", problemIn(t, answers(t, route, transferOf("1", "02"), http.StatusInternalServerError)).Code)
			assert.Empty(t, b.held())
		})
	}
}

func TestAFenceUnderJSONChecksTheTokensOfAllNames(t *testing.T) {
	for _, retaken := range []string{"1", "2"} {
		withBank(t, func(t *testing.T, b *bank) {
			var gate fence.Gate
			stale := make(chan context.Context, 1)
			answers(t, byAccounts(b.locks)(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				stale <- r.Context()
				assert.NoError(t, gate.Raise(r.Context()))
			})), transferOf("1", "2"), http.StatusOK)
			require.NoError(t, guard.Do(t.Context(), b.account(retaken), gate.Raise))
			assert.ErrorIs(t, gate.Raise(<-stale), fence.ErrStale)
		})
	}
}

func TestAHandlerUnderJSONOutlastsItsClientAsLongAsAnyNameAllows(t *testing.T) {
	const hangUp, never = time.Second, time.Hour
	byDefault := []guard.Option(nil)
	finishing := func(d time.Duration) []guard.Option { return []guard.Option{guard.RunToCompletion(d)} }
	for name, tc := range map[string]struct {
		first, second []guard.Option
		deadline      time.Duration
		act           func(http.ResponseWriter)
		want          time.Duration
	}{
		"a minute by default":            {byDefault, byDefault, never, doNothing, hangUp + time.Minute},
		"a deadline on time":             {byDefault, byDefault, 5 * time.Second, doNothing, 5 * time.Second},
		"a stream at once":               {byDefault, byDefault, never, flushNow, hangUp},
		"both opt out":                   {finishing(0), finishing(0), never, doNothing, hangUp},
		"one opts out":                   {byDefault, finishing(0), never, doNothing, hangUp + time.Minute},
		"one opts out, and a deadline":   {finishing(0), byDefault, 5 * time.Second, doNothing, 5 * time.Second},
		"one wants more":                 {finishing(2 * time.Minute), byDefault, never, doNothing, hangUp + 2*time.Minute},
		"one covers the deadline":        {byDefault, finishing(10 * time.Second), 5 * time.Second, doNothing, hangUp + time.Minute},
		"one covers a stream, as well":   {byDefault, finishing(10 * time.Second), never, flushNow, hangUp + time.Minute},
		"the same, in the reverse order": {finishing(10 * time.Second), byDefault, never, flushNow, hangUp + time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			withBank(t, func(t *testing.T, b *bank) {
				lock := naming(b.locks, b.account("1").With(tc.first...), b.account("2").With(tc.second...))
				r := transferOf("1", "2").WithContext(endingAfter(t, hangUp, tc.deadline))
				assert.Equal(t, tc.want, endOf(lock, r, tc.act).after)
			})
		})
	}
}

// Under guard.All the request would lose its first name while it waits, and be told that its handler has run.
func TestMaxHoldBeginsOnceJSONHoldsAllNames(t *testing.T) {
	captureLog(t)
	withBank(t, func(t *testing.T, b *bank) {
		b.keepBusy("2", 3*time.Second)
		began := time.Now()
		answers(t, byAccounts(b.locks)(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			granted := time.Now()
			<-r.Context().Done()
			assert.Equal(t, 2*time.Second, time.Since(granted))
		})), transferOf("1", "2"), http.StatusInternalServerError)
		assert.GreaterOrEqual(t, time.Since(began), 5*time.Second)
	}, guard.MaxHold(2*time.Second))
}

func TestANameThatIsLostDuringTheWaitIsTakenAgain(t *testing.T) {
	withBank(t, func(t *testing.T, b *bank) {
		b.keepBusy("2", 3*time.Second)
		time.AfterFunc(time.Second, func() { assert.NoError(t, b.store.Lose(b.account("1"))) })
		answers(t, byAccounts(b.locks)(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			assert.True(t, guard.Holds(r.Context(), b.account("1")))
		})), transferOf("1", "2"), http.StatusOK)
	})
}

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

func TestARouteUnderJSONGoesOnWithoutItsLocksInAnOutage(t *testing.T) {
	for _, r := range []*http.Request{transferOf("2", "1"), transferOf("2", "01")} {
		withService(t, 1, func(t *testing.T, s *service) {
			locks := s.cutOff()
			route := byAccounts(locks, httpguard.Respond(httpguard.ServeUnlocked))(s.counting(func(_ http.ResponseWriter, r *http.Request) {
				assert.Equal(t, "2", httpguard.Body[transfer](r.Context()).From)
				assert.NoError(t, guard.Cause(r.Context()))
			}))
			answers(t, httpguard.Track(locks)(route), r, http.StatusOK)
		})
	}
}

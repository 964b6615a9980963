package httpguard_test

import (
	"context"
	"net/http"
	"strconv"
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
		assert.Equal(t, 5*time.Second, time.Since(began))
	})
}

func TestFreeNamesAreStillTakenOnceMaxWaitIsOver(t *testing.T) {
	withBank(t, func(t *testing.T, b *bank) {
		far, err := guard.New(&link{Store: b.store})
		require.NoError(t, err)
		answers(t, byList(far, httpguard.MaxWait(1500*time.Microsecond))(http.HandlerFunc(ok)), withJSON(idList(100)), http.StatusOK)
	})
}

// The first account becomes free just before the end of the wait, and the second just before the deadline.
func TestTheWaitForALaterNameLeavesTheHandlerItsShareOfTheDeadline(t *testing.T) {
	withBank(t, func(t *testing.T, b *bank) {
		b.keepBusy("1", 240*time.Millisecond)
		b.keepBusy("2", 480*time.Millisecond)
		began := time.Now()
		r := transferOf("1", "2").WithContext(endingAfter(t, time.Hour, 500*time.Millisecond))
		answers(t, byAccounts(b.locks)(unreached(t)), r, http.StatusConflict)
		assert.Equal(t, 250*time.Millisecond, time.Since(began))
	})
}

// The second account is being released in this process when the request comes to it, and another process takes it first.
func TestARequestThatQueuesBehindAReleaseStillEndsItsWaitOnTime(t *testing.T) {
	withBank(t, func(t *testing.T, b *bank) {
		slow := &layer{Store: b.store}
		slow.release = func(ctx context.Context, l guard.Lease) error {
			time.Sleep(10 * time.Millisecond)
			err := b.store.Release(ctx, l)
			if l.Name == "account/2" {
				b.keepBusy("2", time.Hour)
			}
			return err
		}
		locks, err := guard.New(slow)
		require.NoError(t, err)
		go func() {
			assert.NoError(t, guard.Do(t.Context(), locks.Name("account", "2"), func(context.Context) error { return nil }))
		}()
		synctest.Wait()
		began := time.Now()
		answers(t, byAccounts(locks, httpguard.MaxWait(100*time.Millisecond))(unreached(t)), transferOf("1", "2"), http.StatusConflict)
		assert.Equal(t, 110*time.Millisecond, time.Since(began), "the wait, and the release of the first account")
		require.NoError(t, locks.Close(t.Context()))
	})
}

func TestFreeNamesShareRoundTripsUnderAShortDeadlineAndAfterALongWait(t *testing.T) {
	const trip = time.Millisecond // It is that of a link.
	for _, busy := range []time.Duration{0, 45 * time.Millisecond} {
		withBank(t, func(t *testing.T, b *bank) {
			far, err := guard.New(&link{Store: b.store})
			require.NoError(t, err)
			if busy > 0 {
				b.keepBusy("1", busy)
			}
			began := time.Now()
			answers(t, byList(far)(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
				assert.LessOrEqual(t, time.Since(began), busy+6*trip)
			})), withJSON(idList(100)).WithContext(endingAfter(t, time.Hour, 100*time.Millisecond)), http.StatusOK)
		})
	}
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
	callsAHandler := httpguard.Respond(func(w http.ResponseWriter, r *http.Request, _ error) { badRequest(w, r) })
	for name, handlerWith := range map[string]func(*guard.Guard) http.HandlerFunc{
		"the handler's own 400": func(locks *guard.Guard) http.HandlerFunc {
			return naming(locks, locks.Name("1"))(http.HandlerFunc(badRequest)).ServeHTTP
		},
		"the 400 of a handler that Respond calls": func(locks *guard.Guard) http.HandlerFunc {
			return byAccounts(locks, callsAHandler)(unreached(t)).ServeHTTP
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

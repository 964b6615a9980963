package httpguard_test

import (
	"cmp"
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/peak"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// overloadedRoute gets five times the requests that it can serve. Its work takes longer than the tenth of the
// deadline that the middleware leaves for it with longWait.
type overloadedRoute struct {
	id      string                    // It is 7 if empty.
	other   string                    // If it is set, the route is under JSON and holds this id too.
	giveUp  func(http.ResponseWriter) // It answers a request whose work was cancelled.
	hangsUp bool                      // The timeout is that of the client, so the request has no deadline.
	options []httpguard.Option
}

const peakTimeout = 5 * peak.Work

// longWait lets the lock collapse. The default wait ends at half of the deadline, which prevents that.
var longWait = []httpguard.Option{httpguard.MaxWait(peakTimeout)}

func (o overloadedRoute) play(t *testing.T) (result peak.Result) {
	load := peak.Load{Times: 5, Replicas: 1, Lasts: 20 * time.Second, Timeout: peakTimeout}
	synctest.Test(t, func(t *testing.T) {
		result = load.PlayInBubble(t, func(ctx context.Context, locks *guard.Guard, work func(context.Context) error) error {
			o.serve(ctx, t, locks, work)
			return nil
		})
	})
	return result
}

func (o overloadedRoute) serve(ctx context.Context, t *testing.T, locks *guard.Guard, work func(context.Context) error) {
	if o.hangsUp {
		connection, hangUp := context.WithCancel(context.WithoutCancel(ctx))
		context.AfterFunc(ctx, hangUp)
		ctx = connection
	}
	ran := false
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ran = true
		if work(r.Context()) != nil {
			o.giveUp(w)
			return
		}
		w.WriteHeader(http.StatusNoContent)
	})
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodPost, "/?id="+cmp.Or(o.id, "7"), nil)
	defer func() {
		if p := recover(); p != nil {
			assert.Equal(t, http.ErrAbortHandler, p)
		}
	}()
	lock := httpguard.New(locks, httpguard.Query("id"), o.options...)
	if o.other != "" {
		lock, r = byAccounts(locks, o.options...), transferOf(o.id, o.other).WithContext(ctx)
	}
	lock(handler).ServeHTTP(w, r)
	if !ran && !o.hangsUp {
		assert.Equal(t, http.StatusConflict, w.Code)
		assert.NotEmpty(t, w.Header().Get("Retry-After"))
	}
}

func giveUpWith(status int) func(http.ResponseWriter) {
	return func(w http.ResponseWriter) { http.Error(w, "no time", status) }
}

func TestAnOverloadedRouteWithADeadlineStaysUseful(t *testing.T) {
	for name, giveUp := range map[string]func(http.ResponseWriter){
		"no response": func(http.ResponseWriter) {},
		"408":         giveUpWith(http.StatusRequestTimeout),
		"499":         giveUpWith(499),
		"500":         giveUpWith(http.StatusInternalServerError),
		"504":         giveUpWith(http.StatusGatewayTimeout),
		"an abort": func(w http.ResponseWriter) {
			w.WriteHeader(http.StatusAccepted)
			panic(http.ErrAbortHandler)
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, options := range [][]httpguard.Option{nil, longWait} {
				result := overloadedRoute{giveUp: giveUp, options: options}.play(t)
				assert.GreaterOrEqual(t, result.Useful(), 0.85)
				assert.Empty(t, result.Overtaken())
			}
		})
	}
}

func TestAnOverloadedRouteWithSeveralNamesStaysUseful(t *testing.T) {
	route := overloadedRoute{id: "7", other: "8", giveUp: giveUpWith(http.StatusInternalServerError), options: longWait}
	assert.GreaterOrEqual(t, route.play(t).Useful(), 0.85)
}

func TestARouteThatAnswersInSpiteOfItsDeadlinePassesNobodyOver(t *testing.T) {
	for _, status := range []int{http.StatusAccepted, http.StatusNotFound} {
		assert.Empty(t, overloadedRoute{giveUp: giveUpWith(status), options: longWait}.play(t).PassedOver(), status)
	}
}

func TestMaxWaitOfHalfTheClientsTimeoutKeepsAnOverloadedRouteUseful(t *testing.T) {
	route := overloadedRoute{giveUp: giveUpWith(http.StatusInternalServerError), hangsUp: true}
	assert.Less(t, usefulInTime(route.play(t)), 0.2, "the route cannot see the timeout")
	route.options = []httpguard.Option{httpguard.MaxWait(peakTimeout / 2)}
	assert.GreaterOrEqual(t, usefulInTime(route.play(t)), 0.99)
}

// usefulInTime is Useful without the work that has finished after its client had left.
func usefulInTime(result peak.Result) float64 {
	result.Outcomes = slices.DeleteFunc(result.Outcomes, func(o peak.Outcome) bool { return o.Ended > o.At+o.Timeout })
	return result.Useful()
}

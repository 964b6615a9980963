package otelx_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/otelx"
)

func TestAWaitForTheStoreIsOnTheLocksSpan(t *testing.T) {
	for name, row := range map[string]struct {
		options []otelx.Option
		text    string
	}{
		"by default": {text: "guard: store unavailable: bad byte ?"},
		"HideNames":  {options: []otelx.Option{otelx.HideNames()}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, began := newScene(t, newTelemetry(row.options...)), time.Now()
				s.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
					if time.Since(began) < 4*time.Second {
						return guard.Lease{}, fmt.Errorf("%w: bad byte \xff", guard.ErrUnavailable)
					}
					return s.Store.Acquire(ctx, r)
				}
				require.NoError(t, guard.Do(t.Context(), s.name(), nothing))

				span := s.span(t, "lock order")
				length, _ := attr(span.Attributes(), "distributed_lock.outage.duration")
				text, _ := attr(span.Attributes(), "distributed_lock.outage.error")
				assert.InDelta(t, time.Since(began).Seconds(), length.AsFloat64(), 0.001)
				assert.Equal(t, row.text, text.AsString())
				assert.Regexp(t, "^lock order Unset outcome=acquired ", s.traces()[0])
			})
		})
	}
}

func TestAnOutageBeforeTheLockOfAKeyIsOnItsSpan(t *testing.T) {
	for outage, status := range map[time.Duration]int{time.Second: http.StatusOK, time.Minute: http.StatusServiceUnavailable} {
		synctest.Test(t, func(t *testing.T) {
			replica, began := newTill(t, memstore.New()), time.Now()
			replica.store.SetOutage(true)
			time.AfterFunc(outage, func() { replica.store.SetOutage(false) })
			require.Equal(t, status, pay(t.Context(), replica.once(http.HandlerFunc(ok))))
			synctest.Wait() // The release follows the response.

			span := replica.span(t, "lock payment")
			length, _ := attr(span.Attributes(), "distributed_lock.outage.duration")
			text, _ := attr(span.Attributes(), "distributed_lock.outage.error")
			assert.InDelta(t, time.Since(began).Seconds(), length.AsFloat64(), 0.001)
			assert.Contains(t, text.AsString(), "simulated outage")
			assert.LessOrEqual(t, strings.Count(replica.log.String(), "payment/idempotency/"), 2, "the name stands once, and once cut short")
		})
	}
}

func TestAWaitForAHolderIsNoOutageOnTheSpan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t, newTelemetry())
		s.rival(t, 4*time.Second)
		require.NoError(t, guard.Do(t.Context(), s.name(), nothing))
		assert.NotContains(t, fmt.Sprint(s.span(t, "lock order").Attributes()), "outage")
	})
}

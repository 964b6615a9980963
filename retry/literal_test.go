package retry_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cenkalti/backoff/v4"
	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/retry"
)

// literal allows attempts after 0, 50, 150 and 350 ms. It leaves out the fields Stop and Clock.
func literal() *backoff.ExponentialBackOff {
	return &backoff.ExponentialBackOff{InitialInterval: 50 * ms, Multiplier: 2, MaxInterval: 200 * ms, MaxElapsedTime: 500 * ms}
}

var errAttempt = errors.New("the attempt has failed")

func TestALiteralEndsAtItsMaxElapsedTime(t *testing.T) {
	for name, policy := range map[string]retry.Policy{
		"From":               retry.From(func() backoff.BackOff { return literal() }),
		"From with Attempts": retry.From(func() backoff.BackOff { return literal() }).Attempts(100),
		"a plain function":   func() retry.Backoff { return literal() },
		"a plain function, with Stop": func() retry.Backoff {
			b := literal()
			b.Stop = backoff.Stop
			return b
		},
		"wrapped, with both fields": retry.From(func() backoff.BackOff {
			b := literal()
			b.Stop, b.Clock = backoff.Stop, backoff.SystemClock
			return backoff.WithMaxRetries(b, 100)
		}),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
				defer cancel()
				began, attempts := time.Now(), 0
				err := retry.Do(ctx, policy, func(context.Context) error {
					attempts++
					return errAttempt
				})
				assert.Same(t, errAttempt, err)
				assert.Equal(t, 4, attempts)
				assert.Equal(t, 350*ms, time.Since(began))
			})
		})
	}
}

func TestPauseKnowsTheEndOfALiteral(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		policy := retry.From(func() backoff.BackOff { return literal() })
		assert.Equal(t, 200*ms, policy.Pause(3, 150*ms, errAttempt))
		assert.Equal(t, retry.Stop, policy.Pause(4, 350*ms, errAttempt))
	})
}

func TestAChosenStopOfALiteralIsKept(t *testing.T) {
	policy := retry.From(func() backoff.BackOff {
		b := literal()
		b.MaxElapsedTime, b.Stop = 1, time.Second
		return b
	})
	assert.Equal(t, []int64{1000, 1000}, pauses(policy, 2))
}

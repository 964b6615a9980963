package guard_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

func loggingTo(out *bytes.Buffer) guard.Option {
	return guard.Observe(guard.Log(slog.New(slog.NewTextHandler(out, nil))))
}

func TestTheLogSaysThatACallHasWaitedBehindItsOwnProcess(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var own, other bytes.Buffer
		store := memstore.New()
		g := newGuard(t, store, guard.Wait(5*time.Second))
		lock, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		require.ErrorIs(t, guard.Do(t.Context(), g.With(loggingTo(&own)).Name("a"), nothing), guard.ErrHeld)
		require.ErrorIs(t, guard.Do(t.Context(), newGuard(t, store, guard.Wait(time.Second), loggingTo(&other)).Name("a"), nothing), guard.ErrHeld)
		require.NoError(t, lock.Release())

		assert.Contains(t, own.String(), `result=timeout waited=5s held=0s behind="another call of this process"`+"\n")
		assert.Regexp(t, `result=timeout waited=1s held=0s attempts=\d\n`, other.String())
	})
}

func TestTheLogShowsTheOutageBeforeATimeout(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var out bytes.Buffer
		store := memstore.New()
		rival(t, store, "a", time.Hour)
		outageBetween(store, 0, 4*time.Second)
		require.ErrorIs(t, guard.Do(t.Context(), newGuard(t, store, guard.Wait(5*time.Second), loggingTo(&out)).Name("a"), nothing), guard.ErrHeld)
		assert.Regexp(t, `outage=4[.\d]*s outage_error=".*simulated outage"`, out.String())
	})
}

func TestACallThatMeetsAShutdownIsNotLoggedAsFailed(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var out bytes.Buffer
		g := newGuard(t, memstore.New(), loggingTo(&out))
		require.NoError(t, g.Shutdown(t.Context()))
		require.ErrorIs(t, guard.Do(t.Context(), g.Name("a"), nothing), guard.ErrClosed)
		assert.Contains(t, out.String(), `level=INFO msg="call turned away by shutdown" lock=a waited=0s`+"\n")
	})
}

func TestAnOutageNamesItsLockOnce(t *testing.T) {
	long := strings.Repeat("é", 42)
	for name, answer := range map[string]func(context.Context, guard.Request) error{
		"the store is silent": func(ctx context.Context, _ guard.Request) error { return hang(ctx) },
		"it fails":            func(context.Context, guard.Request) error { return broken() },
		"its error names the lock": func(_ context.Context, r guard.Request) error {
			return fmt.Errorf("%w for %q", guard.ErrUnavailable, r.Name)
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				var out bytes.Buffer
				store := newFaults()
				store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) { return guard.Lease{}, answer(ctx, r) }
				n := newGuard(t, store, loggingTo(&out)).Name("x" + long)
				err := doWithin(t.Context(), 2*time.Second, n)
				require.ErrorIs(t, err, guard.ErrUnavailable)
				assert.Equal(t, 1, strings.Count(err.Error(), strconv.Quote(n.String())), err)
				assert.Equal(t, 1, strings.Count(out.String(), n.String()), out.String())
				assert.Contains(t, out.String(), `…`)
			})
		})
	}
}

package guard_test

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// What each end of a call writes at Info and above.
func TestLogWarnsOfWhatWentWrong(t *testing.T) {
	for _, tc := range []struct {
		name string
		do   func(t *testing.T, n guard.Name, store *faults)
		want string // "" for no line
	}{
		{"all is well", func(t *testing.T, n guard.Name, _ *faults) {
			_ = guard.Do(t.Context(), n, func(context.Context) error { time.Sleep(time.Minute); return errWork })
		}, ""},
		{"a refused Try", func(t *testing.T, n guard.Name, store *faults) {
			rival(t, store, "a", time.Minute)
			_, _ = guard.Try(t.Context(), n, nothing)
		}, ""},
		{"a caller who left", func(t *testing.T, n guard.Name, store *faults) {
			rival(t, store, "a", time.Minute)
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(time.Second, cancel)
			_ = guard.Do(ctx, n, nothing)
		}, ""},
		{"a wait in vain", func(t *testing.T, n guard.Name, store *faults) {
			rival(t, store, "a", time.Minute)
			_ = guard.Do(t.Context(), n.Wait(time.Second), nothing)
		}, `level=INFO msg="lock not acquired" lock=a`},
		{"an outage", func(t *testing.T, n guard.Name, store *faults) {
			store.mode.Store(refuses)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_ = guard.Do(ctx, n, nothing)
		}, `level=WARN msg="lock not acquired" lock=a`},
		{"a loss", func(t *testing.T, n guard.Name, store *faults) {
			store.renew = func(context.Context, guard.Lease) (guard.Lease, error) { return guard.Lease{}, guard.ErrLost }
			_ = guard.Do(t.Context(), n, untilDone)
		}, `level=WARN msg="lock lost" lock=a`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				var out bytes.Buffer
				store := newFaults()
				g := newGuard(t, store, guard.Observe(guard.Log(slog.New(slog.NewTextHandler(&out, nil)))))
				tc.do(t, g.Name("a"), store)
				_ = g.Close(t.Context())
				assert.Contains(t, out.String(), tc.want)
				lines := 0
				if tc.want != "" {
					lines = 1
				}
				assert.Equal(t, lines, strings.Count(out.String(), "\n"), out.String())
			})
		})
	}
}

// It once wrote a line for each attempt to renew each lease.
func TestAnOutageThatEndsWellIsALineForAllLeases(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var out bytes.Buffer
		store := newFaults()
		g := newGuard(t, store, guard.Observe(guard.Log(slog.New(slog.NewTextHandler(&out, nil)))))
		for i := range tier.Size(1000) {
			_, err := guard.Acquire(t.Context(), g.Name("a", string(rune(0x4e00+i))))
			require.NoError(t, err)
		}
		time.Sleep(time.Minute)
		for want := 1; want <= 2; want++ {
			store.mode.Store(refuses)
			time.Sleep(15 * time.Second)
			store.mode.Store(passes)
			time.Sleep(5 * time.Minute)
			synctest.Wait() // Renewals write the log, and a sleep alone does not synchronize with them.
			assert.Equal(t, want, strings.Count(out.String(), "lock not renewed, trying again"))
			assert.Equal(t, want, strings.Count(out.String(), "\n"))
		}
	})
}

func TestAStandbyThatIsShutDownLogsNoWarning(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var out bytes.Buffer
		store := newFaults()
		g := newGuard(t, store, guard.Observe(guard.Log(slog.New(slog.NewTextHandler(&out, nil)))))
		rival(t, store, "a", time.Minute)
		done := make(chan error)
		go func() { done <- guard.Lead(t.Context(), g.Name("a"), nothing) }()
		time.Sleep(time.Second)
		require.NoError(t, g.Shutdown(t.Context()))
		require.ErrorIs(t, <-done, guard.ErrClosed)
		assert.Contains(t, out.String(), `level=INFO msg="standby stopped by shutdown" lock=a waited=1s`+"\n")
		assert.NotContains(t, out.String(), "level=WARN")
	})
}

func TestWorkThatShutdownCancelsIsNotLoggedAsALostLock(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var out bytes.Buffer
		g := newGuard(t, memstore.New(), guard.Observe(guard.Log(slog.New(slog.NewTextHandler(&out, nil)))))
		working := started(func() error { return guard.Do(t.Context(), g.Name("a"), untilDone) })
		require.Error(t, shutdownWithin(t, g, time.Second))
		require.ErrorContains(t, <-working, `cancelled the work under "a" with token`)
		assert.Contains(t, out.String(), `level=WARN msg="work cancelled by shutdown" lock=a`)
		assert.NotRegexp(t, "lost|lease", out.String())
	})
}

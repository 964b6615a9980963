package httpguard_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// These tests call Error in a handler without any middleware, so only the error can show whether work has run.

type work = func(context.Context) error

func statusOfError(t *testing.T, err error) int {
	require.Error(t, err)
	w := httptest.NewRecorder()
	httpguard.Error(w, get(t.Context(), "/"), fmt.Errorf("pay: %w", err))
	assert.Equal(t, w.Code != http.StatusInternalServerError, w.Header().Get("Retry-After") != "", "Retry-After with %d", w.Code)
	return w.Code
}

// failingCall is a call that fails, and the status for its error if no work has run.
type failingCall struct {
	call   work
	status int
}

func failingCalls(t *testing.T) map[string]failingCall {
	busy, closed, store := inMemory(t, guard.NoWait()), inMemory(t), memstore.New()
	holder, err := guard.Acquire(t.Context(), busy.Name("stock"))
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, holder.Release()) })
	require.NoError(t, closed.Close(t.Context()))
	unreachable, err := guard.New(store)
	require.NoError(t, err)
	store.SetOutage(true)
	t.Cleanup(func() { store.SetOutage(false); _ = unreachable.Close(context.Background()) })

	held, away := busy.Name("stock"), unreachable.Name("stock")
	value := func(context.Context) (int, error) { return 1, nil }
	const conflict, unavailable = http.StatusConflict, http.StatusServiceUnavailable
	return map[string]failingCall{
		"Do": {func(ctx context.Context) error { return guard.Do(ctx, held, context.Cause) }, conflict},
		"All": {func(ctx context.Context) error {
			return guard.All(ctx, []guard.Name{busy.Name("a"), held}, context.Cause)
		}, conflict},
		"Acquire":      {func(ctx context.Context) error { return errorOf(guard.Acquire(ctx, held)) }, conflict},
		"Remember":     {func(ctx context.Context) error { return errorOf(guard.Remember(ctx, held, time.Hour, value)) }, conflict},
		"Try":          {func(ctx context.Context) error { return errorOf(guard.Try(ctx, away, context.Cause)) }, unavailable},
		"OncePer":      {func(ctx context.Context) error { return errorOf(guard.OncePer(ctx, away, time.Hour, context.Cause)) }, unavailable},
		"LoadSaved":    {func(ctx context.Context) error { return errorOf(guard.LoadSaved(ctx, away)) }, unavailable},
		"Holder":       {func(ctx context.Context) error { _, _, err := guard.Holder(ctx, away); return err }, unavailable},
		"Break":        {func(ctx context.Context) error { return guard.Break(ctx, away, 7) }, unavailable},
		"a closed Do":  {func(ctx context.Context) error { return guard.Do(ctx, closed.Name("stock"), context.Cause) }, unavailable},
		"a late Track": {func(ctx context.Context) error { _, _, err := closed.Track(ctx); return err }, unavailable},
		"a late Do": {func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, 0)
			defer cancel()
			return guard.Do(ctx, busy.Name("free"), context.Cause)
		}, unavailable},
	}
}

func errorOf[T any](_ T, err error) error { return err }

func TestErrorInvitesARepeatOnlyIfNoLockedWorkHasMadeTheCall(t *testing.T) {
	for around, tc := range map[string]struct {
		run    func(ctx context.Context, g *guard.Guard, call work) error
		hasRun bool
	}{
		"nothing": {func(ctx context.Context, _ *guard.Guard, call work) error { return call(ctx) }, false},
		"Do":      {func(ctx context.Context, g *guard.Guard, call work) error { return guard.Do(ctx, g.Name("a"), call) }, true},
		"All": {func(ctx context.Context, g *guard.Guard, call work) error {
			return guard.All(ctx, []guard.Name{g.Name("a"), g.Name("b")}, call)
		}, true},
		"Track": {tracked, false},
		"Track inside Do": {func(ctx context.Context, g *guard.Guard, call work) error {
			return guard.Do(ctx, g.Name("a"), func(ctx context.Context) error { return tracked(ctx, g, call) })
		}, true},
		"Remember": {func(ctx context.Context, g *guard.Guard, call work) error {
			return errorOf(guard.Remember(ctx, g.Name("a"), time.Hour, func(ctx context.Context) (int, error) { return 0, call(ctx) }))
		}, false},
		"Lead": {func(ctx context.Context, g *guard.Guard, call work) (err error) {
			ctx, resign := context.WithCancel(ctx)
			defer resign()
			_ = guard.Lead(ctx, g.Name("a"), func(ctx context.Context) error { err = call(ctx); resign(); return nil })
			return err
		}, false},
	} {
		t.Run(around, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for name, failing := range failingCalls(t) {
					want := failing.status
					if tc.hasRun {
						want = http.StatusInternalServerError
					}
					assert.Equal(t, want, statusOfError(t, tc.run(t.Context(), inMemory(t), failing.call)), name)
				}
			})
		})
	}
}

func tracked(ctx context.Context, g *guard.Guard, call work) error {
	ctx, done, err := g.Track(ctx)
	if err != nil {
		return err
	}
	defer done()
	return call(ctx)
}

func TestErrorInvitesNoRepeatAfterAHolderHasMetAnOutage(t *testing.T) {
	for name, request := range map[string]func(context.Context, *guard.Lock, guard.Name) error{
		"Save":   func(ctx context.Context, _ *guard.Lock, n guard.Name) error { return guard.Save(ctx, n, time.Hour, 1) },
		"Extend": func(ctx context.Context, lock *guard.Lock, _ guard.Name) error { return lock.Extend(ctx) },
	} {
		synctest.Test(t, func(t *testing.T) {
			store := memstore.New()
			g, err := guard.New(store)
			require.NoError(t, err)
			lock, err := guard.Acquire(t.Context(), g.Name("order"))
			require.NoError(t, err)
			ctx, cancel := context.WithTimeout(lock.Context(), 2*time.Second)
			defer cancel()
			store.SetOutage(true)
			err = request(ctx, lock, g.Name("order"))
			store.SetOutage(false)
			require.NoError(t, lock.Release())
			require.ErrorIs(t, err, guard.ErrUnavailable, name)
			assert.Equal(t, http.StatusInternalServerError, statusOfError(t, err), name)
		})
	}
}

func TestErrorInvitesNoRepeatOfWorkThatHasTimedOut(t *testing.T) {
	err := guard.Do(t.Context(), inMemory(t).Name("invoice"), func(context.Context) error {
		return fmt.Errorf("charge the card: %w", context.DeadlineExceeded)
	})
	assert.Equal(t, http.StatusInternalServerError, statusOfError(t, err))
}

// A whole server may run under a lock, by its BaseContext. Its routes still know that their handlers have not run.
func TestARouteInsideLockedWorkStillRefusesWith409(t *testing.T) {
	g := inMemory(t, guard.NoWait())
	holder, err := guard.Acquire(t.Context(), g.Name("ann"))
	require.NoError(t, err)
	defer holder.Release()
	require.NoError(t, guard.Do(t.Context(), g.Name("server"), func(ctx context.Context) error {
		answers(t, httpguard.New(g, byUser)(unreached(t)), payment().WithContext(ctx), http.StatusConflict)
		return nil
	}))
}

package httpguard_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
)

// silentHandler runs work in an idempotent handler that chooses no status, and checks the answer and its replay. The work's
// Guard has a link of its own.
func silentHandler(t *testing.T, want int, work func(context.Context, *testing.T, *guard.Guard, *link)) {
	t.Helper()
	withService(t, 1, func(t *testing.T, s *service) {
		k := &link{Store: s.store}
		g, err := guard.New(k, guard.Wait(time.Minute))
		require.NoError(t, err)
		h, _ := s.replica(func(_ http.ResponseWriter, r *http.Request) { work(r.Context(), t, g, k) })
		answers(t, h, payment(), want)
		answers(t, h, payment(), want)
	})
}

func finishes(context.Context) error { return nil }

// outageUntilLost returns work that is cut off from the store until its lock is lost.
func outageUntilLost(k *link) func(context.Context) error {
	return func(ctx context.Context) error {
		k.cut.Store(true)
		defer k.cut.Store(false)
		<-ctx.Done()
		return ctx.Err()
	}
}

// The call that succeeds began before the loss and did other work, so it is no later call.
func TestASiblingThatBeganEarlierDoesNotClearTheLossOfAPermit(t *testing.T) {
	silentHandler(t, 500, func(ctx context.Context, t *testing.T, g *guard.Guard, k *link) {
		partner := g.With(guard.AtMost(2))
		sibling := make(chan error)
		go func() {
			sibling <- guard.Do(ctx, partner.Name("partner"), func(context.Context) error { time.Sleep(time.Minute); return nil })
		}()
		time.Sleep(time.Second)
		require.ErrorIs(t, guard.Do(ctx, partner.With(guard.TTL(time.Second)).Name("partner"), outageUntilLost(k)), guard.ErrLost)
		require.NoError(t, <-sibling)
	})
}

// The second call runs nothing, and the run stays dead.
func TestARunDueThatSkipsDoesNotClearTheLossOfItsRun(t *testing.T) {
	silentHandler(t, 500, func(ctx context.Context, t *testing.T, g *guard.Guard, k *link) {
		runDue := func() (bool, error) {
			return job.RunDue(ctx, g.Name("report"), job.Every(time.Hour), func(ctx context.Context, _ time.Time) error {
				return outageUntilLost(k)(ctx)
			}, job.AtMostOnce())
		}
		_, err := runDue()
		require.ErrorIs(t, err, guard.ErrLost)
		ran, err := runDue()
		require.ErrorIs(t, err, job.ErrNotSucceeded)
		require.False(t, ran)
	})
}

// The first attempt meets an outage, and the second does the work.
func TestATrackedRetryThatSucceedsClearsTheOutageOfTheAttemptBefore(t *testing.T) {
	silentHandler(t, 200, func(ctx context.Context, t *testing.T, g *guard.Guard, k *link) {
		attempt := func() error {
			ctx, done, err := g.Track(ctx)
			require.NoError(t, err)
			defer done()
			return guard.Do(ctx, g.Name("account"), finishes)
		}
		k.cut.Store(true)
		require.ErrorIs(t, attempt(), guard.ErrUnavailable)
		k.cut.Store(false)
		require.NoError(t, attempt())
	})
}

// The account's work is never repeated. The handler only takes the order's lock again, as it would to note the failure.
func TestTakingTheOuterLockAgainDoesNotClearTheLossOfAnInnerOne(t *testing.T) {
	silentHandler(t, 500, func(ctx context.Context, t *testing.T, g *guard.Guard, k *link) {
		order, err := guard.Acquire(ctx, g.Name("order"))
		require.NoError(t, err)
		account := g.With(guard.TTL(time.Second)).Name("account")
		require.ErrorIs(t, guard.Do(order.Context(), account, outageUntilLost(k)), guard.ErrLost)
		require.NoError(t, order.Release())
		require.ErrorIs(t, guard.Cause(ctx), guard.ErrLost)
		require.NoError(t, guard.Do(ctx, g.Name("order"), finishes))
	})
}

// The success has cleared the loss. The deferred Release of the lost lock reports nothing new.
func TestADeferredReleaseDoesNotBringBackALossThatWasMadeGood(t *testing.T) {
	silentHandler(t, 200, func(ctx context.Context, t *testing.T, g *guard.Guard, k *link) {
		lock, err := guard.Acquire(ctx, g.Name("account"))
		require.NoError(t, err)
		defer lock.Release()
		require.Error(t, outageUntilLost(k)(lock.Context()))
		require.NoError(t, guard.Do(ctx, g.Name("account"), finishes))
		assert.NoError(t, guard.Cause(ctx))
	})
}

// The handler reads without the lock to save time, and falls back to reading under the lock.
func TestAReadUnderTheLockClearsAReadThatFailed(t *testing.T) {
	silentHandler(t, 200, func(ctx context.Context, t *testing.T, g *guard.Guard, k *link) {
		read := func(ctx context.Context) error {
			_, _, err := guard.Load[int](ctx, g.Name("account"))
			return err
		}
		k.cut.Store(true)
		require.ErrorIs(t, read(ctx), guard.ErrUnavailable)
		k.cut.Store(false)
		require.NoError(t, guard.Do(ctx, g.Name("account"), read))
	})
}

// The work around the handler must learn of the outage, although the handler never returns.
func TestAHandlerThatPanicsPassesOnTheOutageInsideIt(t *testing.T) {
	withService(t, 1, func(t *testing.T, s *service) {
		k := &link{Store: s.store}
		g, err := guard.New(k, guard.Wait(time.Second))
		require.NoError(t, err)
		ctx, done, err := g.Track(t.Context())
		require.NoError(t, err)
		defer done()
		k.cut.Store(true)
		defer k.cut.Store(false)
		h, _ := s.replica(func(_ http.ResponseWriter, r *http.Request) {
			panic(guard.Do(r.Context(), g.Name("account"), finishes))
		})
		require.Panics(t, func() { h.ServeHTTP(httptest.NewRecorder(), payment().WithContext(ctx)) })
		assert.ErrorIs(t, guard.Cause(ctx), guard.ErrUnavailable)
	})
}
